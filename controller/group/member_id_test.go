package group

import (
	"crypto/rand"
	"strings"
	"testing"
	"unicode/utf8"
)

func TestGeneratedMemberIDFitsAReport(t *testing.T) {
	s := &Service{o: Options{Random: rand.Reader}}
	for clientID, prefix := range map[string]string{
		"app":                     "app",
		strings.Repeat("a", 263):  strings.Repeat("a", 263),
		strings.Repeat("é", 5000): strings.Repeat("é", 263),
	} {
		id, err := s.newMemberID(clientID)
		if err != nil || id[:len(id)-uuidLen] != prefix || utf8.RuneCountInString(id) > MaxMemberIDChars {
			t.Errorf("a client id of %d bytes gets the member id %q: %v", len(clientID), id, err)
		}
	}
}
