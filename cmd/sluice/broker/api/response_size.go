package api

import "github.com/twmb/franz-go/pkg/kmsg"

// likelySize estimates the encoded size of a response that grows with the number of partitions or topics, or returns 0.
// The pool of buffers keeps only those of common sizes, and growing one by appends allocates five times its size.
func likelySize(resp kmsg.Response) (size int) {
	const perTopic = 32

	switch resp := resp.(type) {
	case *kmsg.MetadataResponse:
		perPartition := 26
		if resp.IsFlexible() {
			perPartition = 18
		}

		size = 128 * (1 + len(resp.Brokers))
		for i := range resp.Topics {
			t := &resp.Topics[i]
			size += perTopic + len(unnull(t.Topic))
			if len(t.Partitions) > 0 {
				size += len(t.Partitions) * (perPartition + 8*len(t.Partitions[0].Replicas))
			}
		}
	case *kmsg.ListOffsetsResponse:
		for i := range resp.Topics {
			size += perTopic + len(resp.Topics[i].Topic) + 27*len(resp.Topics[i].Partitions)
		}
	case *kmsg.DescribeConfigsResponse:
		for i := range resp.Resources {
			size += perTopic + len(resp.Resources[i].ResourceName) + 72*len(resp.Resources[i].Configs)
		}
	}
	return size
}
