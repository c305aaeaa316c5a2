package node

import (
	"strconv"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/authz"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/controller/quorum"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/log/vfs"
)

// storedMetadata is what a data directory shows without being opened. It may lack the latest changes.
type storedMetadata struct {
	image *meta.Image
	self  kafkaproto.NodeID
}

func readStoredMetadata(fsys vfs.FS, dir string) (storedMetadata, error) {
	stopped, err := quorum.OpenStopped(fsys, dir)
	if err != nil {
		return storedMetadata{}, err
	}

	image, err := quorum.ReadImage(fsys, dir)
	return storedMetadata{image: image, self: stopped.Identity.NodeID}, err
}

// mayHaveDynamicTLS is hasDynamicTLS before the metadata is loaded. Unreadable metadata counts as true.
func mayHaveDynamicTLS(fsys vfs.FS, dir string, static *config.Static) bool {
	stored, err := readStoredMetadata(fsys, dir)
	return err != nil || usesDynamicTLS(static, stored.image.BrokerConfig(strconv.Itoa(int(stored.self))))
}

// checkStoredACLs returns the error with which a start would refuse ACLs that it has no setting for.
func checkStoredACLs(fsys vfs.FS, dir string, static *config.Static) error {
	if dir == "" || !static.LacksAuthorizerChoice() {
		return nil
	}

	stored, err := readStoredMetadata(fsys, dir)
	if err != nil { // A new directory has no metadata, and a start repairs or reports a corrupt log.
		return nil
	}
	return authz.Nodes{Image: stored.image, Self: stored.self, Static: static}.CheckStart()
}
