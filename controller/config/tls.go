package config

import (
	"crypto/tls"
	"fmt"
	"slices"
	"strings"
)

// TLS is the ssl.* settings of one listener or client. PEM text takes precedence over a file.
type TLS struct {
	Listener string
	// KeystoreFile holds private key and certificate chain; Key and Chain are the same as text.
	KeystoreFile, Key, Chain string
	// TruststoreFile, or Trust as text, is what client certificates are checked against.
	TruststoreFile, Trust string
	// ClientAuth is required, requested or none.
	ClientAuth string
	Protocols  []string // TLSv1.2, TLSv1.3
	Ciphers    []string // IANA names; empty means Go's defaults

	KeyPassword, KeystorePassword, TruststorePassword string
	// SkipHostname disables the comparison of a server's host name with its certificate.
	SkipHostname bool
	// CertificateIsNoLogin is set for HTTPS if a client certificate only accompanies a password or a token.
	CertificateIsNoLogin bool

	keystoreType, truststoreType, engineClass string
}

func listenerPrefix(listener string) string {
	return "listener.name." + strings.ToLower(listener) + "."
}

// tls returns the static settings of a listener.
func (s *Static) tls(listener string) TLS { return NewLayers(s, nil, nil).TLS(listener) }

// TLS returns the current settings of a listener: the ssl.* keys, each overridden by listener.name.<listener>.ssl.*.
func (l *Layers) TLS(listener string) TLS {
	t := l.tlsWithPrefixes(listenerPrefix(listener), "")
	t.Listener = listener
	if l.ignoresGlobalClientAuth(listener) {
		t.ClientAuth = "none"
	}
	return t
}

// ignoresGlobalClientAuth implements KIP-684: on a SASL_SSL listener, only the prefixed ssl.client.auth counts.
func (l *Layers) ignoresGlobalClientAuth(listener string) bool {
	protocols, _ := parseProtocolMap(l.BrokerText(protocolMapKey))
	if fromFile, _ := l.static.named("listeners", listener); fromFile.Name != "" {
		protocols, _ = l.static.protocolMap() // A stored map can be older than the file.
	}
	_, own := l.own(listenerPrefix(listener) + "ssl.client.auth")
	return protocols[listener] == "SASL_SSL" && !own
}

// tlsWithPrefixes takes each key from the first prefix that has it.
func (l *Layers) tlsWithPrefixes(prefixes ...string) TLS {
	// unless ends the search at a prefix that has one of the other keys, so that a listener's own file is not
	// overridden by PEM text that is set for all listeners.
	get := func(key string, unless ...string) string {
		for _, prefix := range prefixes {
			v, ok := l.own(prefix + key)
			if ok || slices.ContainsFunc(unless, func(other string) bool { return l.BrokerText(prefix+other) != "" }) {
				return strings.TrimSpace(v)
			}
		}
		return ""
	}
	identification := get("ssl.endpoint.identification.algorithm")
	return TLS{
		KeystoreFile:       get("ssl.keystore.location"),
		Key:                get("ssl.keystore.key", "ssl.keystore.location"),
		Chain:              get("ssl.keystore.certificate.chain", "ssl.keystore.location"),
		TruststoreFile:     get("ssl.truststore.location"),
		Trust:              get("ssl.truststore.certificates", "ssl.truststore.location"),
		ClientAuth:         get("ssl.client.auth"),
		Protocols:          trimmedList(get("ssl.enabled.protocols")),
		Ciphers:            trimmedList(get("ssl.cipher.suites")),
		KeyPassword:        get("ssl.key.password"),
		KeystorePassword:   get("ssl.keystore.password"),
		TruststorePassword: get("ssl.truststore.password"),
		SkipHostname:       identification == "" || identification == "none",
		keystoreType:       get("ssl.keystore.type"),
		truststoreType:     get("ssl.truststore.type"),
		engineClass:        get("ssl.engine.factory.class"),
	}
}

// ClientTLS reads the ssl.* keys of a client's properties.
func ClientTLS(properties map[string]string) (TLS, error) {
	t := NewLayers(&Static{values: properties}, nil, nil).tlsWithPrefixes("")
	return t, t.checkSupported()
}

var tlsVersions = map[string]uint16{"TLSv1.2": tls.VersionTLS12, "TLSv1.3": tls.VersionTLS13}

// Versions returns the range of enabled TLS versions. If none is supported, oldest is greater than newest.
func (t TLS) Versions() (oldest, newest uint16) {
	if len(t.Protocols) == 0 {
		return tls.VersionTLS12, tls.VersionTLS13
	}
	oldest, newest = tls.VersionTLS13, tls.VersionTLS12
	for _, name := range t.Protocols {
		if v, ok := tlsVersions[name]; ok {
			oldest, newest = min(oldest, v), max(newest, v)
		}
	}
	return oldest, newest
}

// CipherSuites returns the ids of the configured cipher suites that Go implements and considers secure.
func (t TLS) CipherSuites() []uint16 {
	var ids []uint16
	for _, name := range t.Ciphers {
		if suite := cipherSuite(name); suite != nil {
			ids = append(ids, suite.ID)
		}
	}
	return ids
}

func cipherSuite(name string) *tls.CipherSuite {
	for _, suite := range tls.CipherSuites() {
		if suite.Name == name {
			return suite
		}
	}
	return nil
}

// Validate returns an error if a listener cannot use the settings. It reads no files.
func (t TLS) Validate() error { return t.check() }

func (t TLS) check() error {
	if err := t.checkSupported(); err != nil {
		return fmt.Errorf("listener %s: %w", t.Listener, err)
	}
	switch {
	case t.KeystoreFile == "" && (t.Key == "" || t.Chain == ""):
		return fmt.Errorf("listener %s uses TLS but has no certificate: set ssl.keystore.location to a JKS, PKCS12 "+
			"or PEM file, or set ssl.keystore.key and ssl.keystore.certificate.chain", t.Listener)
	case t.ClientAuth != "none" && !t.hasTruststore():
		return fmt.Errorf("listener %s: ssl.client.auth=%s needs ssl.truststore.location or "+
			"ssl.truststore.certificates", t.Listener, t.ClientAuth)
	}
	return nil
}

func (t TLS) hasTruststore() bool { return t.TruststoreFile != "" || t.Trust != "" }

func (t TLS) checkSupported() error {
	for _, store := range [][2]string{{"ssl.keystore.type", t.keystoreType}, {"ssl.truststore.type", t.truststoreType}} {
		if !slices.Contains([]string{"", "JKS", "PKCS12", "PEM"}, strings.ToUpper(store[1])) {
			return fmt.Errorf("%s %q is not supported: use JKS, PKCS12 or PEM", store[0], store[1])
		}
	}
	switch oldest, newest := t.Versions(); {
	case oldest > newest:
		return fmt.Errorf("ssl.enabled.protocols names %s, but only TLSv1.2 and TLSv1.3 are supported", strings.Join(t.Protocols, ", "))
	case len(t.Ciphers) > 0 && len(t.CipherSuites()) == 0:
		return fmt.Errorf("none of ssl.cipher.suites (%s) is supported", strings.Join(t.Ciphers, ", "))
	case t.engineClass != "" && t.engineClass != "org.apache.kafka.common.security.ssl.DefaultSslEngineFactory":
		return fmt.Errorf("ssl.engine.factory.class %q is a Java class, which cannot be loaded: remove the setting", t.engineClass)
	}
	return nil
}

// Warnings reports each protocol and cipher suite that is configured but not enforced.
func (t TLS) Warnings() []Warning {
	var warnings []Warning
	add := func(key, text string) {
		warnings = append(warnings, Warning{Key: key, Text: fmt.Sprintf("listener %s: %s: %s", t.Listener, key, text)})
	}
	for _, name := range t.Protocols {
		if _, ok := tlsVersions[name]; !ok {
			add("ssl.enabled.protocols", name+" is not supported and stays disabled")
		}
	}
	for _, name := range t.Ciphers {
		if suite := cipherSuite(name); suite == nil {
			add("ssl.cipher.suites", name+" is unknown or insecure and stays disabled")
		} else if !slices.Contains(suite.SupportedVersions, tls.VersionTLS12) {
			add("ssl.cipher.suites", name+" has no effect because it is a TLS 1.3 suite")
		}
	}
	if _, newest := t.Versions(); len(t.Ciphers) > 0 && newest == tls.VersionTLS13 {
		add("ssl.cipher.suites", "all TLS 1.3 suites stay enabled; to enforce the list, set ssl.enabled.protocols=TLSv1.2")
	}
	return warnings
}
