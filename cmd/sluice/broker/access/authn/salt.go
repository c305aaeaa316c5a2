package authn

import (
	"bytes"
	"encoding/base32"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/internal/scramkey"
	"github.com/sluicelog/sluice/controller/meta"
)

// base32SaltLength is the length of the salts that release 0.2 generated.
const base32SaltLength = 26

// isBase32Salt is false for Kafka's salts, which begin with 1 if they have this length.
func isBase32Salt(c meta.ScramCredential) bool {
	return len(c.Salt) == base32SaltLength && len(bytes.Trim(c.Salt, "abcdefghijklmnopqrstuvwxyz234567")) == 0
}

// saltSurvey says whether a version of the metadata has a salt in base 32.
type saltSurvey struct {
	version   int64
	hasBase32 bool
}

// decoySalt derives a salt from a hash. While users have salts in base 32, half of the decoys do too, so that neither form
// proves that a user exists.
func (s *Service) decoySalt(image *meta.Image, hash []byte) []byte {
	survey := s.salts.Load()
	if survey == nil || survey.version != image.Version() {
		survey = &saltSurvey{version: image.Version()}
		for credentials := range image.ScramUsers() {
			if survey.hasBase32 = slices.ContainsFunc(credentials, isBase32Salt); survey.hasBase32 {
				break
			}
		}
		s.salts.Store(survey)
	}
	if survey.hasBase32 && hash[len(hash)-1]&1 == 1 {
		return []byte(strings.ToLower(base32.StdEncoding.EncodeToString(hash)[:base32SaltLength]))
	}
	return scramkey.SaltOf(hash)
}
