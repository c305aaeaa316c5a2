package erasure

import (
	"cmp"
	"context"
	"slices"

	"github.com/sluicelog/sluice/cmd/sluice/ops/keyforms"
)

// Keys are the keys that a user has named, with the forms in which a topic may store them.
type Keys struct {
	named [][]byte
	// mapper is nil if the user has named the stored bytes.
	mapper *keyforms.Mapper

	// forms has no duplicates. owners has the index of the first named key of each.
	forms   [][]byte
	owners  []int
	formsOf [][][]byte // by named key
	// spellings has the stored keys in which brokers have found the JSON value of a named key.
	spellings map[int][][]byte
	// found has the forms of which a search has seen a value or a tombstone.
	found map[string]bool
}

// NewKeys returns keys that are stored as they are, or with a mapper in any of their forms.
func NewKeys(named [][]byte, mapper *keyforms.Mapper) *Keys {
	return &Keys{
		named: named, mapper: mapper, formsOf: make([][][]byte, len(named)),
		spellings: make(map[int][][]byte), found: make(map[string]bool),
	}
}

// expand adds the forms that the mapper knows by now. An error means that the topic may have further ones.
func (k *Keys) expand() (added bool, uncertain error) {
	known := make(map[string]bool)
	for _, form := range k.forms {
		known[string(form)] = true
	}

	for i, key := range k.named {
		k.formsOf[i] = [][]byte{key}
		if k.mapper != nil {
			var err error
			if k.formsOf[i], err = k.mapper.Forms(key); err != nil && uncertain == nil {
				uncertain = err
			}
		}
		k.formsOf[i] = append(k.formsOf[i], k.spellings[i]...)
		for _, form := range k.formsOf[i] {
			if !known[string(form)] {
				known[string(form)] = true
				k.forms = append(k.forms, form)
				k.owners = append(k.owners, i)
				added = true
			}
		}
	}
	return added, uncertain
}

// checkTypes fails if a key stands for stored keys of different types, because the user may mean only one.
func (k *Keys) checkTypes() error {
	for i, forms := range k.formsOf {
		stored := slices.DeleteFunc(slices.Clone(forms), func(form []byte) bool { return !k.found[string(form)] })
		if len(stored) < 2 {
			continue
		}
		if err := k.mapper.CheckOneType(k.named[i], stored); err != nil {
			return err
		}
	}
	return nil
}

// CheckNeverFound fails if a key that was never found matches no schema, or may be a string that has lost its quotes.
func (k *Keys) CheckNeverFound(ctx context.Context) error {
	if k.mapper == nil {
		return nil
	}
	for _, i := range k.NeverFound() {
		if err := cmp.Or(k.mapper.CheckQuotes(k.named[i]), k.mapper.CheckAccepted(ctx, k.named[i])); err != nil {
			return err
		}
	}
	return nil
}

// NeverFound returns the indexes of the keys of which no search has seen a value or a tombstone.
func (k *Keys) NeverFound() (indexes []int) {
	for i, forms := range k.formsOf {
		if !slices.ContainsFunc(forms, func(form []byte) bool { return k.found[string(form)] }) {
			indexes = append(indexes, i)
		}
	}
	return indexes
}
