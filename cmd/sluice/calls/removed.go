package calls

import "github.com/sluicelog/sluice/controller/removal"

// Removed is a tag of a topic or of the cluster in a DescribeConfigs request. The response has it if removed settings still keep records.
const Removed Tag[Empty, removal.Waiting] = 0x5361
