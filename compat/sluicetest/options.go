package sluicetest

// Option configures a Cluster.
type Option func(*options)

type options struct {
	nodes    int
	settings map[string]string
	topics   map[string]int32
}

// Nodes sets the number of brokers. The default is 1.
func Nodes(n int) Option { return func(o *options) { o.nodes = n } }

// Setting sets a server.properties key on every broker. The cluster chooses node IDs and addresses itself.
func Setting(key, value string) Option { return func(o *options) { o.settings[key] = value } }

// Topic creates a topic with the default replication factor. New returns when every broker knows its leaders.
func Topic(name string, partitions int32) Option {
	return func(o *options) { o.topics[name] = partitions }
}
