package diff

import (
	"fmt"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// several is a target of more than one broker, nodes 1 to n. Its Address is that of node 1.
type several interface {
	target
	AddressOf(node int) string
	Stop(node int) error
	Start(node int) error
}

// at finds the broker that an instruction names.
func (r *caseRun) at(text string) (several, int, error) {
	all, ok := r.target.(several)
	node, err := strconv.Atoi(text)
	if !ok || err != nil || node < 1 || node > len(r.identity.Ports) {
		return nil, 0, fmt.Errorf("no broker %q: the file wants brokers N", text)
	}
	return all, node, nil
}

// switchBroker carries out stop and start.
func (r *caseRun) switchBroker(in instruction) error {
	all, node, err := r.at(in.words[0])
	if err != nil {
		return err
	}
	if in.verb == "stop" {
		return all.Stop(node)
	}
	return all.Start(node)
}

// identifySeveral waits until every broker knows all of them.
func identifySeveral(t several, n int) (BrokerIdentity, error) {
	id, err := identityOf(t.AddressOf(1))
	if err != nil {
		return id, err
	}
	for node := 1; node <= n; node++ {
		of, err := identityOf(t.AddressOf(node))
		if err != nil {
			return id, err
		}
		id.Ports = append(id.Ports, of.Port)
		for deadline := time.Now().Add(setupWithin); ; time.Sleep(20 * time.Millisecond) {
			known, err := brokersKnown(t.AddressOf(node))
			if err != nil || time.Now().After(deadline) {
				return id, fmt.Errorf("broker %d knows %d brokers: %w", node, known, err)
			}
			if known == n {
				break
			}
		}
	}
	return id, nil
}

// brokersKnown is how many brokers one of them names.
func brokersKnown(address string) (int, error) {
	client := "setup"
	c, err := dial(address, &client)
	if err != nil {
		return 0, err
	}
	defer c.Close()
	request := kmsg.NewPtrMetadataRequest()
	request.Version, request.Topics = 4, []kmsg.MetadataRequestTopic{}
	response, err := ask(c, request)
	if err != nil {
		return 0, err
	}
	return len(response.(*kmsg.MetadataResponse).Brokers), nil
}
