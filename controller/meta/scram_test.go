package meta

import (
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"pgregory.net/rapid"

	"github.com/sluicelog/sluice/kafkaproto/feature"
)

// credentialLog executes commands and applies their records.
type credentialLog struct {
	t     rapid.TB
	image *Image
}

func newCredentialLog(t rapid.TB, level feature.Level) *credentialLog {
	image, err := Empty().Apply(featureRecord{Feature{Name: feature.Name, Level: int16(level)}})
	if err != nil {
		t.Fatal(err)
	}
	return &credentialLog{t, image}
}

func (l *credentialLog) run(c Command, want error) {
	l.t.Helper()
	records, _, err := l.image.Execute(c, Env{})
	if !errors.Is(err, want) {
		l.t.Fatalf("%+v: got %v, want %v", c, err, want)
	}
	if l.image, err = l.image.Apply(records...); err != nil {
		l.t.Fatal(err)
	}
}

func (l *credentialLog) reloadSnapshot() {
	var err error
	if l.image, err = Load(l.image.Snapshot()); err != nil {
		l.t.Fatal(err)
	}
}

func TestScramCredentialsMatchModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		l, model, everStored := newCredentialLog(t, feature.Level4), map[string]ScramCredential{}, false
		for n := range byte(20) {
			c := ScramCredential{
				User: rapid.SampledFrom([]string{"a", "b"}).Draw(t, "user"), Mechanism: ScramMechanism(rapid.IntRange(1, 2).Draw(t, "hash")),
				Iterations: MinScramIterations, Salt: []byte{n}, StoredKey: []byte{n},
			}
			switch key := fmt.Sprint(c.User, c.Mechanism); rapid.IntRange(0, 4).Draw(t, "action") {
			case 0:
				l.run(AlterScramCredentials{Changes: []ScramChange{{Credential: c}}}, nil)
				model[key], everStored = c, true
			case 1:
				l.run(AlterScramCredentials{Changes: []ScramChange{{Credential: c, Delete: true}}}, nil)
				delete(model, key)
			case 2: // a repeated user changes nothing
				l.run(AlterScramCredentials{Changes: []ScramChange{{Credential: c, Delete: true}, {Credential: c}}}, nil)
			case 3:
				if l.run(BootstrapScramCredentials{Credentials: []ScramCredential{c}}, nil); !everStored {
					model[key], everStored = c, true
				}
			default:
				l.reloadSnapshot()
			}
			var want []ScramCredential
			for _, key := range slices.Sorted(maps.Keys(model)) {
				want = append(want, model[key])
			}
			if got := slices.Concat(slices.Collect(l.image.ScramUsers())...); !reflect.DeepEqual(got, want) {
				t.Fatalf("got %v, want %v", got, want)
			}
		}
	})
}

func TestCredentialsNeedLevel4(t *testing.T) {
	for _, c := range []Command{AlterScramCredentials{}, BootstrapScramCredentials{}, CreateDelegationToken{}, SetDelegationTokenExpiry{}} {
		newCredentialLog(t, feature.Level3).run(c, kerr.UnsupportedVersion)
	}
}

func TestDelegationTokensAreBounded(t *testing.T) {
	l, n := newCredentialLog(t, feature.Level4), 0
	create := func(requester string, nowMs int64) CreateDelegationToken {
		n++
		return CreateDelegationToken{DelegationToken{ID: fmt.Sprint(n), Requester: requester, IssuedMs: nowMs, ExpiryMs: nowMs + 10}}
	}
	for range maxTokensPerRequester {
		l.run(create("User:a", 0), nil)
	}
	l.reloadSnapshot()
	l.run(create("User:a", 10), kerr.PolicyViolation)
	l.run(create("User:b", 10), nil)
	l.run(create(string(make([]byte, maxTokenPrincipalBytes+1)), 10), kerr.InvalidRequest)
	l.run(create("User:a", 11), nil)
	if left := treeLen(l.image.credentials.tokens); left != 2 {
		t.Errorf("%d tokens are left, want the 2 that have not expired", left)
	}
}
