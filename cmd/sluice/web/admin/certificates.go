package admin

import "time"

// KeyMaterial is the state of one TLS listener's keystore and truststore.
type KeyMaterial struct {
	Listener string
	// KeystoreExpiry and TruststoreExpiry are the earliest expiry in each store, or zero if the store is empty.
	KeystoreExpiry, TruststoreExpiry time.Time
	ReloadFailed                     bool
}

func (s *Server) collectKeyMaterial(out *sink) {
	if s.o.KeyMaterial == nil {
		return
	}
	for _, m := range s.o.KeyMaterial() {
		out.flag("sluice_tls_reload_failed", m.ReloadFailed, m.Listener)
		for store, expiry := range map[string]time.Time{"keystore": m.KeystoreExpiry, "truststore": m.TruststoreExpiry} {
			if !expiry.IsZero() {
				out.set("sluice_tls_certificate_expiry_timestamp_seconds", float64(expiry.Unix()), m.Listener, store)
			}
		}
	}
}
