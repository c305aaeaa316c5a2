package mounts

import "testing"

func TestSeparates(t *testing.T) {
	table := Table{
		{ID: 1, Mountpoint: "/", FSType: "btrfs"},
		{ID: 2, Parent: 1, Mountpoint: "/bound/wal", FSType: "btrfs"},
		{ID: 3, Parent: 1, Mountpoint: "/fast", FSType: "btrfs"},
	}
	for name, c := range map[string]struct {
		table             Table
		outer, inner      string
		otherDevice, want bool
	}{
		"a directory":            {table, "/data", "/data/wal", false, false},
		"a nested subvolume":     {table, "/data", "/data/wal", true, false},
		"a bind mount":           {table, "/bound", "/bound/wal", false, true},
		"a link to another disk": {table, "/data", "/fast/wal", true, true},
		"without a table":        {nil, "/data", "/data/wal", true, true},
	} {
		if got := c.table.Separates(c.outer, c.inner, c.otherDevice); got != c.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}
