package api

import (
	"path/filepath"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
)

func (b *Broker) cordoned() bool {
	return b.Controller.Image().BrokerConfig(strconv.Itoa(int(b.NodeID)))[config.CordonKey] != ""
}

// checkCordon validates the paths in cordoned.log.dirs. Only the broker itself knows its data directory.
func (b *Broker) checkCordon(id kafkaproto.NodeID, ops []meta.AlterOp) error {
	for _, op := range ops {
		if op.Name != config.CordonKey || op.Value == nil || op.Op == meta.OpDelete || op.Op == meta.OpSubtract ||
			strings.TrimSpace(*op.Value) == "" {
			continue
		}
		disk, _ := b.Engine.Disk() // The path is valid even if the free space is unknown.
		for dir := range strings.SplitSeq(*op.Value, ",") {
			switch dir = strings.TrimSpace(dir); {
			case dir == "*":
			case id != b.NodeID:
				return kafkaproto.Faultf(kerr.InvalidRequest, "Unexpected broker id, expected %d, but received %d", b.NodeID, id)
			case dir == "" || filepath.Clean(dir) != filepath.Clean(disk.Dir):
				return kafkaproto.Faultf(kerr.InvalidRequest,
					"All entries in cordoned.log.dirs must be present in log.dirs or log.dir. Missing entries : %.1000s", dir)
			}
		}
		break // The controller rejects a repeated key.
	}
	return nil
}
