package kerberos

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/jcmturner/gokrb5/v8/keytab"
)

// maxFileBytes bounds a keytab, a ticket file and a krb5.conf.
const maxFileBytes = 4 << 20

// readFile accepts the prefix FILE:. It opens no pipe or device, which could block a login.
func readFile(name string) ([]byte, error) {
	name = strings.TrimPrefix(strings.TrimPrefix(name, "FILE:"), "file:")
	if info, err := os.Stat(name); err == nil && (!info.Mode().IsRegular() || info.Size() > maxFileBytes) {
		return nil, fmt.Errorf("%s is not a regular file of at most %d MiB", name, maxFileBytes>>20)
	}

	file, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return io.ReadAll(io.LimitReader(file, maxFileBytes))
}

// keyTable has the AES keys of a keytab, in the order of the file.
type keyTable []keyEntry

type keyEntry struct {
	owner Principal
	key   key
}

func readKeytab(name string) (keyTable, error) {
	data, err := readFile(name)
	if err != nil {
		return nil, fmt.Errorf("read the keytab: %w", err)
	}

	table, err := parseKeytab(data)
	if err != nil {
		return nil, fmt.Errorf("%s is not a keytab, or is truncated", name)
	}
	return table, nil
}

func parseKeytab(data []byte) (table keyTable, err error) {
	defer contain(&err)

	var parsed keytab.Keytab
	if parsed.Unmarshal(data) != nil {
		return nil, errMalformed
	}

	for _, entry := range parsed.Entries {
		if k, err := newKey(entry.Key); err == nil {
			k.version = entry.KVNO
			table = append(table, keyEntry{owner: Principal{Components: entry.Principal.Components, Realm: entry.Principal.Realm}, key: k})
		}
	}
	return table, nil
}

// keysOf returns a principal's keys, newest first. Case is ignored unless the keytab has the exact name.
func (t keyTable) keysOf(owner Principal) ([]key, error) {
	exact := slices.ContainsFunc(t, func(e keyEntry) bool { return e.owner.equal(owner) })
	var keys []key
	var others []string
	for _, e := range slices.Backward(t) {
		if e.owner.equal(owner) || (!exact && e.owner.equalFold(owner)) {
			keys = append(keys, e.key)
		} else if len(others) < 5 && !slices.Contains(others, e.owner.String()) {
			others = append(others, e.owner.String())
		}
	}

	switch {
	case len(t) == 0:
		return nil, fmt.Errorf("the keytab has no AES key of %q, and other encryption types are not supported", owner)
	case len(keys) == 0:
		return nil, fmt.Errorf("the keytab has no AES key of %q, but has keys of %.200q", owner, others)
	}
	slices.SortStableFunc(keys, func(a, b key) int { return cmp.Compare(b.version, a.version) })
	return keys, nil
}
