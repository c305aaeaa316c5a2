package cli

import (
	"context"
	"encoding/binary"
	"net"
	"regexp"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// withFailures adds a failure to a response: the offsets of the group "bad" do not load, and a log directory is offline.
func withFailures(request, response []byte) []byte {
	resp := kmsg.ResponseForKey(int16(binary.BigEndian.Uint16(request[4:])))
	if resp == nil || resp.Key() != kmsg.OffsetFetch.Int16() && resp.Key() != kmsg.DescribeLogDirs.Int16() {
		return response
	}
	const header = 9
	if resp.SetVersion(int16(binary.BigEndian.Uint16(request[6:]))); resp.ReadFrom(response[header:]) != nil {
		return response
	}
	switch resp := resp.(type) {
	case *kmsg.OffsetFetchResponse:
		for i, g := range resp.Groups {
			if g.Group == "bad" {
				resp.Groups[i] = kmsg.OffsetFetchResponseGroup{Group: g.Group, ErrorCode: kerr.CoordinatorLoadInProgress.Code}
			}
		}
	case *kmsg.DescribeLogDirsResponse:
		resp.Dirs = append(resp.Dirs, kmsg.DescribeLogDirsResponseDir{Dir: "/offline", ErrorCode: kerr.KafkaStorageError.Code})
	}
	body := resp.AppendTo(response[4:header:header])
	return append(binary.BigEndian.AppendUint32(nil, uint32(len(body))), body...)
}

func relayWithFailures(client net.Conn, address string) {
	defer func() { _ = client.Close() }()
	broker, err := dialTCP(context.Background(), "tcp", address)
	if err != nil {
		return
	}
	defer func() { _ = broker.Close() }()
	for request := readFrame(client); request != nil; request = readFrame(client) {
		_, _ = broker.Write(request) // The read fails too.
		response := readFrame(broker)
		if response == nil {
			return
		}
		_, _ = client.Write(withFailures(request, response)) // The next read fails too.
	}
}

func TestFailingElementLeavesTheRestOfAList(t *testing.T) {
	isolated(t, func(t *testing.T) {
		l, err := listenLoopback()
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = l.Close() }()
		f := start(t, "advertised.listeners=PLAINTEXT://"+l.Addr().String(), "offsets.topic.num.partitions=1")
		var failing atomic.Bool
		go func() {
			for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
				if failing.Load() {
					go relayWithFailures(conn, f.addr)
				} else {
					go new(unreadyProxy).serve(conn, f.addr)
				}
			}
		}()
		f.env = append(f.env, "SLUICE_BOOTSTRAP_SERVER="+l.Addr().String())
		f.ok("", words("topic create t -p 1")...)
		f.ok("a\nb\n", words("produce t")...)
		f.ok("", words("group seek good --to start --topic t")...)
		f.ok("", words("group seek bad --to start --topic t")...)
		failing.Store(true)
		for line, want := range map[string]string{
			"group list":               `(?s)\ngood [^\n]* 2\n.*some lag is unknown.*"bad"`,
			"cluster log-dirs -o json": `(?s)"topic": "t".*/offline on broker`,
		} {
			if r := f.run("", words(line)...); !regexp.MustCompile(want).MatchString(r.out + r.errOut) {
				t.Errorf("%s: exit %d\n%s%s", line, r.code, r.out, r.errOut)
			}
		}
	})
}
