package meta

import (
	"slices"

	"github.com/sluicelog/sluice/kafkaproto/feature"
)

// Sluice's commands make a credential for each SCRAM mechanism from one password. Tools such as Strimzi's operator know only
// one mechanism, so a password that they replace or delete would still work through the other. Such a pair therefore ends
// together. Credentials that a client has set one by one stay independent, because Terraform rotates each on its own.

// ScramOrigin says how a credential was made. It is empty for one that was stored before feature level 14.
type ScramOrigin string

// The origins of a credential.
const (
	ScramPaired ScramOrigin = "paired"
	ScramSingle ScramOrigin = "single"
)

// isPair reports whether the changes of one user store, or delete, both credentials as one. Kafka allows only one change.
func isPair(changes []ScramChange) bool {
	if len(changes) != 2 {
		return false
	}
	a, b := changes[0].Credential, changes[1].Credential
	return a.Origin == ScramPaired && b.Origin == ScramPaired && a.Mechanism != b.Mechanism && changes[0].Delete == changes[1].Delete
}

// ScramSurvivors returns the user's other credentials that remain if the one of this mechanism is replaced or deleted.
func (i *Image) ScramSurvivors(user string, mechanism ScramMechanism) []ScramCredential {
	all := i.ScramCredentials(user)
	endsPair := slices.ContainsFunc(all, func(c ScramCredential) bool { return c.Mechanism == mechanism && c.Origin == ScramPaired })
	return slices.DeleteFunc(withoutMechanism(all, mechanism), func(c ScramCredential) bool { return endsPair && c.Origin == ScramPaired })
}

// changeScram applies the changes of one user, which are one change or a pair.
func (e *execution) changeScram(changes []ScramChange) error {
	if isPair(changes) {
		return e.changePair(changes)
	}

	c := changes[0].Credential
	c.Origin = ""
	if err := e.storeOrDelete(c, changes[0].Delete); err != nil {
		return err
	}

	others := withoutMechanism(e.image.ScramCredentials(c.User), c.Mechanism)
	if len(others) > len(e.image.ScramSurvivors(c.User, c.Mechanism)) {
		e.emit(removeScramRecord{User: c.User, Mechanism: others[0].Mechanism})
	}
	return nil
}

// changePair makes both changes or neither.
func (e *execution) changePair(changes []ScramChange) error {
	before := len(e.records)
	for _, c := range changes {
		if err := e.storeOrDelete(c.Credential, c.Delete); err != nil {
			e.records = e.records[:before]
			return err
		}
	}
	return nil
}

func (e *execution) storeOrDelete(c ScramCredential, deletes bool) error {
	if deletes {
		return e.deleteScram(c)
	}
	return e.storeScram(c)
}

// withOrigin marks a credential that is no half of a pair, so that it differs from one whose origin is unknown.
func (e *execution) withOrigin(c ScramCredential) ScramCredential {
	if c.Origin == "" && e.image.FeatureLevel() >= feature.Level14 {
		c.Origin = ScramSingle
	}
	return c
}
