package calls

import "github.com/sluicelog/sluice/cmd/sluice/calls/uses"

// Uses is the tag of DescribeCluster that has the client history of the responding broker, as uses.Report.Encode returns it.
// The response then lists no brokers. It needs Describe on the cluster.
const Uses Tag[uses.Query, Text] = 0x53C0
