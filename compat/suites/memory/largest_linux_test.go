package memory

import (
	"bufio"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/broker/api"
	"github.com/sluicelog/sluice/compat/suites/memory/largest"
)

const (
	largestLimitMiB = 512
	// A burst has so many clients that their requests and responses take burstBytes, within these bounds.
	burstBytes             = 2 * largestLimitMiB << 20
	minClients, maxClients = 4, 48
	// bursts is how many entries run at once in a lane.
	bursts = 6
)

// call is one request of an entry.
type call struct {
	name, address string
	request       []byte
	// read reads a response and returns its size. It returns errRejected for a rejection that explains itself.
	read func(*bufio.Reader) (int64, error)
	// pipelined is how often a client that does not read sends the request.
	pipelined, clients int
	// fillsPool marks the largest input of a Kafka API.
	fillsPool bool
	// costly marks a valid request that takes much more work than its size shows.
	costly bool
}

var (
	errRejected = errors.New("rejected")
	// errRegistryTimeout is how the registry rejects a request of a burst. A request that is alone must not get it.
	errRegistryTimeout = errors.New("the registry timed out")
)

// TestLargestRequests sends each request of package largest alone, when it must succeed. It then sends each from many
// clients at once, of which at most one reads its response. Each client must be served or rejected in time.
func TestLargestRequests(t *testing.T) {
	b := startFilled(t)
	calls := slices.Concat(b.kafkaCalls(largestLimitMiB<<20/8), b.httpCalls())
	b.checkPeak()
	for _, c := range calls {
		started := time.Now()
		size, err := c.roundTrip()
		for errors.Is(err, errRejected) && time.Since(started) < patience { // A busy machine can miss a route's deadline.
			time.Sleep(time.Second)
			size, err = c.roundTrip()
		}
		if err != nil {
			t.Errorf("%s alone: %v", c.name, err)
		}
		c.clients = min(max(int(min(size+int64(len(c.request)), burstBytes)/(16<<10)), minClients), maxClients, 1+burstBytes/(1+int(size)))
		if c.fillsPool { // Such requests run one at a time, and compete with those of the other APIs.
			c.clients = 1
		}
		if took := time.Since(started); took > time.Second && testing.Verbose() {
			t.Logf("%s alone: %d bytes in %v", c.name, size, took)
		}
	}
	b.checkPeak()
	// The Kafka inputs need the processors, while the other bursts mostly wait for the broker to give up on clients.
	var lanes sync.WaitGroup
	for _, inputs := range []bool{true, false} {
		lanes.Go(func() {
			runBursts(t, slices.DeleteFunc(slices.Clone(calls), func(c *call) bool { return c.fillsPool != inputs }))
		})
	}
	lanes.Wait()
	b.checkPeak()
	b.awaitLookup()
}

func runBursts(t *testing.T, calls []*call) {
	var wg sync.WaitGroup
	running := make(chan struct{}, bursts)
	for _, c := range calls {
		running <- struct{}{}
		wg.Go(func() {
			defer func() { <-running }()
			started := time.Now()
			if err := c.burst(); err != nil {
				t.Errorf("%s from %d clients: %v", c.name, c.clients, err)
			}
			if took := time.Since(started); took > 2*time.Second && testing.Verbose() {
				t.Logf("%s from %d clients: %v", c.name, c.clients, took)
			}
		})
	}
	wg.Wait()
}

func (c *call) send(times int) (net.Conn, error) {
	conn, err := net.Dial("tcp", c.address)
	if err != nil {
		return nil, err
	}
	conn.SetDeadline(time.Now().Add(patience))
	for range times {
		conn.Write(c.request) // A broker may reject a request before it has read all of it.
	}
	return conn, nil
}

func (c *call) roundTrip() (int64, error) {
	conn, err := c.send(1)
	if err != nil {
		return 0, err
	}
	defer conn.Close()
	return c.read(bufio.NewReader(conn))
}

// burst keeps the clients connected until each has the first byte of a response, or has been disconnected.
func (c *call) burst() error {
	errs, conns := make([]error, c.clients), make([]net.Conn, c.clients)
	var wg sync.WaitGroup
	deaf := max(c.clients-1, 1)
	for i := range deaf {
		wg.Go(func() {
			if conns[i], errs[i] = c.send(c.pipelined); errs[i] == nil {
				if _, err := conns[i].Read(make([]byte, 1)); errors.Is(err, os.ErrDeadlineExceeded) {
					errs[i] = err
				}
			}
		})
	}
	if deaf < c.clients {
		if _, err := c.roundTrip(); !errors.Is(err, errRejected) && !errors.Is(err, errRegistryTimeout) && !disconnected(err) {
			errs[deaf] = err
		}
	}
	wg.Wait()
	for _, conn := range conns {
		if conn != nil {
			conn.Close()
		}
	}
	return cmp.Or(errs...)
}

// disconnected reports whether the broker closed the connection. That is Kafka's only rejection for most APIs, and on a
// busy machine a client that reads can look stalled.
func disconnected(err error) bool {
	_, failed := errors.AsType[*net.OpError](err)
	return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || failed && !errors.Is(err, os.ErrDeadlineExceeded)
}

func (b filled) kafkaCalls(inputBytes int) (calls []*call) {
	const pipelined = 3
	for _, row := range api.Supported {
		entry := largest.APIs[row.Name]
		version := row.Max
		if known := kmsg.RequestForKey(row.Key); known != nil {
			version = min(version, known.MaxVersion())
		}
		input := largest.Fill(row.Key, version, inputBytes)
		if entry.Harmless != nil {
			entry.Harmless(input)
		}
		calls = append(calls, &call{
			name: row.Name + " input", address: b.Address(), request: encode(input), read: readFrame, pipelined: 1, fillsPool: true,
		})
		for i, req := range entry.Outputs {
			calls = append(calls, &call{
				name: fmt.Sprint(row.Name, " output ", i), address: b.Address(), request: encode(req), read: readFrame, pipelined: pipelined,
			})
		}
	}
	for i, c := range largest.CostlySchemas() {
		calls = append(calls, &call{
			name: "Produce with " + c.Name, address: b.Address(), request: encode(produceRequest(largest.Validated, b.costlyBatch(i))),
			read: readFrame, pipelined: 1, costly: true,
		})
	}
	return calls
}

func readFrame(r *bufio.Reader) (int64, error) {
	var size int32
	if err := binary.Read(r, binary.BigEndian, &size); err != nil {
		return 0, err
	}
	return io.CopyN(io.Discard, r, int64(size))
}

var wildcard = regexp.MustCompile(`\{.*?\}`)

func (b filled) httpCalls() (calls []*call) {
	bodies := make(map[int]string)
	for _, pattern := range slices.Sorted(maps.Keys(largest.Routes)) {
		route := largest.Routes[pattern]
		if route.Skip != "" {
			continue
		}
		method, path, hasMethod := strings.Cut(pattern, " ")
		if !hasMethod {
			method, path = "", pattern
		}
		if method == "GET" { // The other methods must not delete it.
			path = strings.Replace(path, "{subject}", largest.Subject, 1)
		}
		path = wildcard.ReplaceAllString(strings.NewReplacer("{topic}", largest.Wide, "{group}", largest.Group, "{$}", "").Replace(path), "1")
		address := b.listeners[cmp.Or(route.Listener, "sluice.http.listeners")]
		add := func(method, target, body string, highestStatus int) {
			contentType := "application/x-www-form-urlencoded"
			valid := strings.HasPrefix(body, "{")
			if valid {
				contentType = "application/json"
			}
			request := fmt.Sprintf("%s %s HTTP/1.1\r\nHost: %s\r\nAccept: text/html, */*\r\nContent-Length: %d\r\n"+
				"Content-Type: %s\r\n\r\n%s", method, target, address, len(body), contentType, body)
			calls = append(calls, &call{
				name: method + " " + target, address: address, request: []byte(request), pipelined: 1, costly: valid,
				read: func(r *bufio.Reader) (int64, error) { return readHTTP(r, highestStatus) },
			})
		}
		for _, target := range route.Outputs {
			add("GET", target, "", http.StatusOK)
		}
		for _, input := range route.Inputs {
			add(method, input.Target, input.Body, 299)
		}
		if len(route.Outputs) == 0 && (method == "" || method == "GET") {
			add("GET", path, "", 499)
		}
		if route.Body > 0 {
			if bodies[route.Body] == "" {
				bodies[route.Body] = "value=" + strings.Repeat("x", route.Body-len("value=%")) + "%"
			}
			add(cmp.Or(method, "POST"), path, bodies[route.Body], 499)
		}
	}
	return calls
}

func readHTTP(r *bufio.Reader, highestStatus int) (int64, error) {
	resp, err := http.ReadResponse(r, nil)
	if err != nil {
		return 0, err
	}
	if resp.StatusCode <= highestStatus {
		return io.Copy(io.Discard, resp.Body)
	}
	text, _ := io.ReadAll(io.LimitReader(resp.Body, 8<<10))
	err = fmt.Errorf("status %d: %s", resp.StatusCode, text[max(len(text)-600, 0):])
	if resp.StatusCode == http.StatusServiceUnavailable || resp.StatusCode == http.StatusGatewayTimeout {
		err = fmt.Errorf("%w with %w", errRejected, err)
	} else if strings.Contains(string(text), `"error_code":50002`) {
		err = fmt.Errorf("%w with %w", errRegistryTimeout, err)
	}
	return 0, err
}
