package cli

import (
	"fmt"
	"strings"
	"testing"
)

// placedKeys has the partition, among 7, that each key got by default from Kafka 4.4.0's Java client, librdkafka 2.0.2 and sarama 1.61.1.
var placedKeys = map[string][3]int{
	"a":                                    {5, 4, 6},
	"ab":                                   {0, 5, 2},
	"abc":                                  {4, 5, 5},
	"abcd":                                 {5, 4, 1},
	"user1":                                {1, 2, 2},
	"user2":                                {0, 3, 3},
	"user300":                              {5, 1, 6},
	"order-1000017":                        {1, 2, 4},
	"Zoë":                                  {1, 4, 1},
	"日本語":                                  {6, 5, 4},
	"0":                                    {3, 4, 0},
	"4f6c1b0e-8a57-4d0b-9c3e-2f1d7a9b5e60": {4, 2, 6},
}

func TestProducePlacesKeysLikeOtherClients(t *testing.T) {
	isolated(t, func(t *testing.T) {
		f := start(t)
		var text, lines string
		for key := range placedKeys {
			text += key + ":old\n"
			lines += fmt.Sprintf(`{"partition":0,"key":%q,"value":null}`+"\n", key)
		}

		for n, name := range []string{"java", "librdkafka", "sarama"} {
			f.ok("", words("topic create -p 7 -c cleanup.policy=compact "+name)...)
			f.ok(text, "produce", name, "-K:", "--partitioner", name)
			if r := f.run(lines, "produce", name, "-J", "--partitioner", name); r.code != 0 || strings.Contains(r.errOut, "warning") {
				t.Errorf("%s: exit code %d: %s", name, r.code, r.errOut)
			}

			stored := f.ok("", "consume", name, "-e", "-f", `<%k %p>`)
			for key, partitions := range placedKeys {
				if strings.Count(stored, fmt.Sprintf("<%s %d>", key, partitions[n])) != 2 {
					t.Errorf("%s puts %s into partition %d, but the topic has %s", name, key, partitions[n], stored)
				}
			}

			r := f.run(lines, "produce", name, "-J", "-p", "-1")
			if refused := r.code == exitConflict && strings.Contains(r.errOut, "--partitioner "+name); refused == (name == "java") || !refused && r.code != 0 {
				t.Errorf("the default on the keys of %s: exit code %d: %s", name, r.code, r.errOut)
			}
		}

		f.failsWith("produce java --partitioner murmur", exitUsage, "must be one of java, librdkafka, sarama")
		f.failsWith("produce java --partitioner sarama -p 1", exitUsage, "cannot be combined")
	})
}
