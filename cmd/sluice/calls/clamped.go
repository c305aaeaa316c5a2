package calls

import "github.com/twmb/franz-go/pkg/kmsg"

// Clamped is a tag of a group in a DescribeConfigs request. In the response, it is a tag of each setting whose stored value
// is outside the broker's bounds, and has the value in force.
const Clamped Tag[Empty, Text] = 0x5360

// DescribeGroupInForce returns the part of a DescribeConfigs request whose response ValueInForce can read.
func DescribeGroupInForce(group string) kmsg.DescribeConfigsRequestResource {
	resource := kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group}
	Clamped.Ask(&resource.UnknownTags)
	return resource
}

// ValueInForce returns the value that the broker uses for a group's setting. Without Clamped, that is the described value.
func ValueInForce(c *kmsg.DescribeConfigsResponseResourceConfig) *string {
	if value, err := Clamped.Get(&c.UnknownTags); err == nil {
		return new(string(value))
	}
	return c.Value
}
