package member

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/replica/engine"
)

// MethodElect is the method of transport.Call by which a broker is asked to hand over partitions:
//
//	request  u8 version = 1 | for each: [16]topic | i32 partition | i32 the broker that is to lead
//	answer   u8 version = 1 | for each: i16 Kafka's error code
const MethodElect uint16 = 1

const (
	electVersion = 1
	electSize    = 16 + 4 + 4
	// electMost is how many partitions change their leader in one call.
	electMost = 1000
	// electWithin bounds a call: raft gives up a handover within a second.
	electWithin = 5 * time.Second
	// transfersPerRoundTrip is the engine's slowest pace: 16 transfers at a time, of three round trips each.
	transfersPerRoundTrip = 5
)

// TransferDelay returns the most that distance adds to n leadership transfers.
func (m *Member) TransferDelay(n int) time.Duration {
	return time.Duration(n) * m.engine.LongestRoundTrip() / transfersPerRoundTrip
}

// Elect has the leader of partitions hand them to other brokers, and waits for that; what the errors mean
// is said by engine.Elect. REQUEST_TIMED_OUT also when the leader does not answer.
func (m *Member) Elect(leader kafkaproto.NodeID, all []engine.Election) []error {
	errs := make([]error, 0, len(all))
	for part := range slices.Chunk(all, electMost) {
		errs = append(errs, m.elect(leader, part)...)
	}
	return errs
}

func (m *Member) elect(leader kafkaproto.NodeID, part []engine.Election) []error {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	t := m.o.Clock.AfterFunc(electWithin+m.TransferDelay(len(part)), cancel)
	defer t.Stop()
	if leader == m.o.Self {
		return m.engine.Elect(ctx, part)
	}
	out, err := m.CallPeer(ctx, leader, MethodElect, encodeElections(part))
	if err == nil {
		var errs []error
		if errs, err = decodeFates(out, len(part)); err == nil {
			return errs
		}
	}
	m.log.Warn("failed to forward an election request to the leader; retry the election", "leader", leader, "partitions", len(part), "error", err)
	return slices.Repeat([]error{kafkaproto.Faultf(kerr.RequestTimedOut, "the leader, broker %d, does not respond", leader)},
		len(part))
}

// answerElect carries out what another broker asks for.
func (m *Member) answerElect(ctx context.Context, body []byte) ([]byte, error) {
	all, err := decodeElections(body)
	if err != nil {
		return nil, err
	}
	out := []byte{electVersion}
	for _, err := range m.engine.Elect(ctx, all) {
		out = binary.BigEndian.AppendUint16(out, uint16(kafkaproto.Code(err)))
	}
	return out, nil
}

func encodeElections(all []engine.Election) []byte {
	b := make([]byte, 1, 1+len(all)*electSize)
	b[0] = electVersion
	for _, x := range all {
		b = append(b, x.Partition.Topic[:]...)
		b = binary.BigEndian.AppendUint32(b, uint32(x.Partition.Partition))
		b = binary.BigEndian.AppendUint32(b, uint32(x.To))
	}
	return b
}

func decodeElections(b []byte) ([]engine.Election, error) {
	if len(b) > 0 && b[0] != electVersion {
		return nil, kafkaproto.Faultf(kerr.UnsupportedVersion, "unsupported election request version %d", b[0])
	}
	if len(b)%electSize != 1 || len(b) > 1+electMost*electSize {
		return nil, kafkaproto.Corruptf("%d bytes are not a valid election request", len(b))
	}
	all := make([]engine.Election, 0, len(b)/electSize)
	for b := range slices.Chunk(b[1:], electSize) {
		all = append(all, engine.Election{
			Partition: kafkaproto.PartitionID{
				Topic: kafkaproto.TopicID(b[:16]), Partition: int32(binary.BigEndian.Uint32(b[16:])),
			},
			To: kafkaproto.NodeID(binary.BigEndian.Uint32(b[20:])),
		})
	}
	return all, nil
}

// decodeFates reads the answer to n elections.
func decodeFates(b []byte, n int) ([]error, error) {
	if len(b) != 1+2*n || b[0] != electVersion {
		return nil, kafkaproto.Corruptf("%d bytes are not a valid response to %d elections", len(b), n)
	}
	errs := make([]error, n)
	for i := range errs {
		code := int16(binary.BigEndian.Uint16(b[1+2*i:]))
		if errs[i] = kerr.ErrorForCode(code); code != 0 && errors.Is(errs[i], kerr.UnknownServerError) {
			errs[i] = kerr.PreferredLeaderNotAvailable // a newer release knows more reasons
		}
	}
	return errs, nil
}
