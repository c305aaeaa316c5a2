package sluicetest

import "github.com/sluicelog/sluice/log/vfs"

// Option configures a Cluster.
type Option func(*options)

type options struct {
	nodes    int
	settings map[string]string
	topics   map[string]int32
	wrapFS   func(id int, under vfs.FS) vfs.FS
}

// Nodes sets the number of brokers. The default is 1.
func Nodes(n int) Option { return func(o *options) { o.nodes = n } }

// Setting sets a server.properties key on every broker. The cluster chooses node IDs and addresses itself.
func Setting(key, value string) Option { return func(o *options) { o.settings[key] = value } }

// Topic creates a topic with the default replication factor. New returns when every broker knows its leaders.
func Topic(name string, partitions int32) Option {
	return func(o *options) { o.topics[name] = partitions }
}

// WrapFS wraps the file system of each broker at each start, for example to inject faults. A broker that gives up on its
// disk then does not fail the test.
func WrapFS(wrap func(id int, under vfs.FS) vfs.FS) Option {
	return func(o *options) { o.wrapFS = wrap }
}
