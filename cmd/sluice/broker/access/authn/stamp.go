package authn

import "crypto/sha256"

// PasswordStamp returns a value that changes when a password of the user is changed or removed.
func (s *Service) PasswordStamp(user string) [sha256.Size]byte {
	var all []byte
	if s = s.current(); s != nil {
		for _, users := range s.plain {
			digest := users[user]
			all = append(all, digest[:]...)
		}
		for _, mechanism := range s.scram {
			all = append(all, s.credential(mechanism, user).StoredKey...)
		}
	}
	return sha256.Sum256(all)
}
