package calls

// Removed is a tag of a topic or of the cluster in a DescribeConfigs request. The response has it if removed settings still keep records.
const Removed Tag[Empty, RemovedSettings] = 0x5361

// RemovedSettings are the values that were removed from a topic, from the responding broker, and from the cluster.
type RemovedSettings struct {
	Topic   map[string]string `json:"topic,omitempty"`
	Broker  map[string]string `json:"broker,omitempty"`
	Cluster map[string]string `json:"cluster,omitempty"`
}
