package cli

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/sluicelog/sluice/kafkaproto/batch"
	"github.com/sluicelog/sluice/log/segment"
	"github.com/sluicelog/sluice/log/vfs"
)

func TestLogImport(t *testing.T) {
	f, _ := kafkaDirectory(t)
	f.script("log_import")
}

// kafkaDirectory returns a data directory in Kafka's layout with one partition.
func kafkaDirectory(t *testing.T) (*fixture, string) {
	f, data := written(t)
	id, err := segment.ReadMetadata(vfs.OS(), filepath.Join(data, "orders-0"))
	for _, name := range []string{"journal", "sluice.format", "__cluster_metadata-0", lockName} {
		err = errors.Join(err, os.RemoveAll(filepath.Join(data, name)))
	}
	b := batch.NewBuilder(batch.BuilderOptions{})
	for _, value := range [][]byte{ // Kafka's records of broker 1, the topic and its partition
		{1, 0, 0, 0, 0, 0, 1},
		slices.Concat([]byte("\x01\x02\x00\x07orders"), id[:]),
		slices.Concat([]byte{1, 3, 0, 0, 0, 0, 0}, id[:], []byte{2, 0, 0, 0, 1, 1, 1, 1}, make([]byte, 13)),
	} {
		b.Add(batch.Record{Value: value})
	}
	records, buildErr := b.Build()
	if err := errors.Join(err, buildErr, os.Mkdir(data+"/__cluster_metadata-0", 0o700),
		os.WriteFile(data+"/__cluster_metadata-0/00000000000000000000.log", records, 0o600),
		os.WriteFile(data+"/meta.properties", []byte("version=1\nnode.id=1\ncluster.id=MkU3OEVBNTcwNTJENDM2Qg\n"), 0o600),
	); err != nil {
		t.Fatal(err)
	}
	return f, data
}
