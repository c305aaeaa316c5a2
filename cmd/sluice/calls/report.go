package calls

// Report is a tag of DescribeCluster that asks for a node's part of sluice cluster report. It needs Alter and
// DescribeConfigs on the cluster.
const Report Tag[int32, NodeReport] = 0x51FE

// NodeReport is a node's part of a report. It holds no records and no secrets.
type NodeReport struct {
	Files map[string][]byte `json:"files"`
	// Missing has the reason for each file that the node could not produce.
	Missing []string `json:"missing,omitempty"`
}
