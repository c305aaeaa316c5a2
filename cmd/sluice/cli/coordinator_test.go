package cli

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// unreadyProxy stands before a broker. It rejects the next requests of each group API, as a new cluster's coordinator does.
type unreadyProxy struct {
	mu       sync.Mutex
	code     int16
	rejected map[int16]int
}

const rejectionsPerAPI = 2

// rejection returns the response of a coordinator that is not ready, or nil for another API.
func rejection(req kmsg.Request, code int16) kmsg.Response {
	switch req := req.(type) {
	case *kmsg.JoinGroupRequest:
		return &kmsg.JoinGroupResponse{ErrorCode: code}
	case *kmsg.SyncGroupRequest:
		return &kmsg.SyncGroupResponse{ErrorCode: code}
	case *kmsg.ShareGroupHeartbeatRequest:
		return &kmsg.ShareGroupHeartbeatResponse{ErrorCode: code}
	case *kmsg.AlterShareGroupOffsetsRequest:
		return &kmsg.AlterShareGroupOffsetsResponse{ErrorCode: code}
	case *kmsg.DescribeGroupsRequest:
		return &kmsg.DescribeGroupsResponse{Groups: each(req.Groups, func(g string) kmsg.DescribeGroupsResponseGroup {
			return kmsg.DescribeGroupsResponseGroup{Group: g, ErrorCode: code}
		})}
	case *kmsg.ShareGroupDescribeRequest:
		return &kmsg.ShareGroupDescribeResponse{Groups: each(req.GroupIDs, func(g string) kmsg.ShareGroupDescribeResponseGroup {
			return kmsg.ShareGroupDescribeResponseGroup{GroupID: g, ErrorCode: code}
		})}
	case *kmsg.DeleteGroupsRequest:
		return &kmsg.DeleteGroupsResponse{Groups: each(req.Groups, func(g string) kmsg.DeleteGroupsResponseGroup {
			return kmsg.DeleteGroupsResponseGroup{Group: g, ErrorCode: code}
		})}
	case *kmsg.OffsetFetchRequest:
		return &kmsg.OffsetFetchResponse{Groups: each(req.Groups, func(g kmsg.OffsetFetchRequestGroup) kmsg.OffsetFetchResponseGroup {
			return kmsg.OffsetFetchResponseGroup{Group: g.Group, ErrorCode: code}
		})}
	case *kmsg.DescribeShareGroupOffsetsRequest:
		type group = kmsg.DescribeShareGroupOffsetsResponseGroup
		return &kmsg.DescribeShareGroupOffsetsResponse{Groups: each(req.Groups, func(g kmsg.DescribeShareGroupOffsetsRequestGroup) group {
			return group{GroupID: g.GroupID, ErrorCode: code}
		})}
	case *kmsg.OffsetCommitRequest:
		return &kmsg.OffsetCommitResponse{Topics: each(req.Topics, func(t kmsg.OffsetCommitRequestTopic) kmsg.OffsetCommitResponseTopic {
			partitions := []kmsg.OffsetCommitResponseTopicPartition{{ErrorCode: code}}
			return kmsg.OffsetCommitResponseTopic{Topic: t.Topic, TopicID: t.TopicID, Partitions: partitions}
		})}
	}
	return nil
}

func each[T, U any](all []T, f func(T) U) (mapped []U) {
	for _, item := range all {
		mapped = append(mapped, f(item))
	}
	return mapped
}

// reject returns the frame that replaces the broker's response, or nil.
func (p *unreadyProxy) reject(frame []byte) []byte {
	p.mu.Lock()
	defer p.mu.Unlock()
	req := kmsg.RequestForKey(int16(binary.BigEndian.Uint16(frame[4:])))
	if req == nil || p.code == 0 || p.rejected[req.Key()] == rejectionsPerAPI {
		return nil
	}
	req.SetVersion(int16(binary.BigEndian.Uint16(frame[6:])))
	const clientID = 14 // its offset
	if !req.IsFlexible() || req.ReadFrom(frame[clientID+int(binary.BigEndian.Uint16(frame[clientID-2:]))+1:]) != nil {
		return nil
	}
	resp := rejection(req, p.code)
	if resp == nil {
		return nil
	}
	p.rejected[req.Key()]++
	resp.SetVersion(req.GetVersion())
	body := resp.AppendTo(append(frame[8:12:12], 0))
	return append(binary.BigEndian.AppendUint32(nil, uint32(len(body))), body...)
}

func readFrame(conn net.Conn) []byte {
	frame := make([]byte, 4)
	if _, err := io.ReadFull(conn, frame); err != nil {
		return nil
	}
	frame = append(frame, make([]byte, binary.BigEndian.Uint32(frame))...)
	if _, err := io.ReadFull(conn, frame[4:]); err != nil {
		return nil
	}
	return frame
}

func (p *unreadyProxy) serve(client net.Conn, address string) {
	defer client.Close()
	broker, err := dialTCP(context.Background(), "tcp", address)
	if err != nil {
		return
	}
	defer broker.Close()
	for frame := readFrame(client); frame != nil; frame = readFrame(client) {
		response := p.reject(frame)
		if response == nil {
			broker.Write(frame)
			response = readFrame(broker)
		}
		if _, err := client.Write(response); err != nil || response == nil {
			return
		}
	}
}

func TestGroupCommandsWaitForTheCoordinator(t *testing.T) {
	isolated(t, func(t *testing.T) {
		codes := []*kerr.Error{kerr.NotCoordinator, kerr.CoordinatorNotAvailable, kerr.CoordinatorLoadInProgress}
		var commands sync.WaitGroup
		for i, c := range [][2]string{
			{"consume jobs -g new -e", "job"}, {"consume jobs -g new -n 1", "job"}, {"group describe old", "lag 0"},
			{"group seek old --to start", "jobs"}, {"group delete old --yes", "deleted"}, {"queue create new", "created"},
			{"queue describe jobs", "lag 1"}, {"queue delete jobs --force --yes", "deleted"}, {"consume jobs --share -g jobs -n 1", "job"},
			{"queue work jobs --until-empty -- cat", "accepted 1 job"},
		} {
			l, err := listenLoopback()
			if err != nil {
				t.Fatal(err)
			}
			defer l.Close()
			f := start(t, "advertised.listeners=PLAINTEXT://"+l.Addr().String(), "offsets.topic.num.partitions=1", "share.coordinator.state.topic.num.partitions=1")
			p := &unreadyProxy{rejected: map[int16]int{}}
			go func() {
				for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
					go p.serve(conn, f.addr)
				}
			}()
			f.env = append(f.env, "SLUICE_BOOTSTRAP_SERVER="+l.Addr().String())
			f.ok("", words("queue create jobs -p 1")...)
			f.ok("job\n", words("produce jobs")...)
			f.ok("", words("group seek old --to end --topic jobs")...)
			p.mu.Lock()
			p.code = codes[i%len(codes)].Code
			p.mu.Unlock()
			commands.Go(func() {
				r := f.run("", words(c[0])...)
				p.mu.Lock()
				defer p.mu.Unlock()
				if r.code != 0 || !strings.Contains(r.out+r.errOut, c[1]) || len(p.rejected) == 0 {
					t.Errorf("%s, after the rejections %v with code %d: exit %d\n%s%s", c[0], p.rejected, p.code, r.code, r.out, r.errOut)
				}
			})
		}
		commands.Wait()
	})
}
