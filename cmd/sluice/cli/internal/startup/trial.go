package startup

import (
	"fmt"
	"path/filepath"
	"strconv"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/quorum"
	"github.com/sluicelog/sluice/log/vfs"
)

// CheckTrial rejects the directory of a single node for a cluster's node with another id. A start with the default
// configuration leaves such a directory, and taking its id would give two nodes the same.
func CheckTrial(static *config.Static, dir string) error {
	wanted, hasID := static.NodeOf()
	if peer, _ := static.Peer(); !hasID || len(peer.Seeds) == 0 || dir == "" {
		return nil
	}

	stored, err := strconv.Atoi(readProperties(filepath.Join(dir, "meta.properties"))["node.id"])
	if err != nil || stored == int(wanted) || !hasData(dir) {
		return nil
	}
	if member, err := quorum.Member(vfs.OS(), dir); member || err != nil {
		return nil
	}
	return fmt.Errorf("data directory %s belongs to node %d, which ran as a single node, but this is node %d of a cluster: "+
		"if it holds only a trial, empty the directory; to keep its records, give this node another log.dirs", dir, stored, wanted)
}

// readProperties returns nil for a file that cannot be read.
func readProperties(name string) map[string]string {
	layer, _ := readLayer(name)
	return layer.Values
}
