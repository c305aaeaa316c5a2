package api

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/broker/api/internal/schema"
	samples "github.com/sluicelog/sluice/cmd/sluice/calls/activity"
	"github.com/sluicelog/sluice/controller/acl"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/phases"
	"github.com/sluicelog/sluice/kafkaproto/server"
)

// header is a request header, versions 1 and 2.
type header struct {
	key, version int16
	correlation  int32
	clientID     string
	body         []byte
}

var errCut = errors.New("request is truncated")

// parseHeader reads what stands before a request's body. The tags of a flexible header are
// skipped; whether there are any follows from the key and version.
func parseHeader(frame []byte) (header, error) {
	if len(frame) < 8 {
		return header{}, errCut
	}
	h := header{
		key:         int16(binary.BigEndian.Uint16(frame)),
		version:     int16(binary.BigEndian.Uint16(frame[2:])),
		correlation: int32(binary.BigEndian.Uint32(frame[4:])),
	}
	rest := frame[8:]
	if len(rest) < 2 {
		return header{}, errCut
	}
	n := int(int16(binary.BigEndian.Uint16(rest)))
	rest = rest[2:]
	if n > len(rest) {
		return header{}, errCut
	}
	if n > 0 { // null means "" (row 65), and Kafka takes any negative length for null
		h.clientID = string(rest[:n])
		rest = rest[n:]
	}
	h.body = rest
	return h, nil
}

// maxTags bounds a tag section, as Kafka 4.4 does (row 66).
const maxTags = 10_000

// skipTags steps over a tag section.
func skipTags(b []byte) ([]byte, error) {
	num, n := binary.Uvarint(b)
	if n <= 0 || num > maxTags {
		return nil, errCut
	}
	b = b[n:]
	for ; num > 0; num-- {
		if _, n = binary.Uvarint(b); n <= 0 {
			return nil, errCut
		}
		b = b[n:]
		size, n := binary.Uvarint(b)
		if n <= 0 || size > uint64(len(b)-n) {
			return nil, errCut
		}
		b = b[n+int(size):]
	}
	return b, nil
}

// Serve decodes one frame and calls its handler. It runs on the connection's reader, in arrival
// order.
func (b *Broker) Serve(sr *server.Request) {
	r := &Request{Request: sr, broker: b, size: len(sr.Frame)}
	if !b.admit(r) {
		return
	}
	h, err := parseHeader(sr.Frame)
	if err != nil {
		r.Key = -1
		b.refuse(r, "request header: "+err.Error())
		return
	}
	r.Key, r.Version, r.CorrelationID, r.ClientID = h.key, h.version, h.correlation, h.clientID
	row := lookup(b.offeredOn(sr.Conn), h.key)
	if row == nil {
		why := fmt.Sprintf("API key %d is not supported", h.key)
		if b.controllerEndpoint.serves(sr.Conn) {
			why += " on a controller listener: connect to a broker"
		}
		b.refuse(r, why)
		return
	}
	if r.row = row; !b.admitAnonymous(r) {
		return
	}
	if h.version < row.Min || h.version > row.Max {
		if h.key == int16(kmsg.ApiVersions) {
			b.unsupportedApiVersions(r)
			return
		}
		why := fmt.Sprintf("%s version %d is not supported (supported: %d to %d)", row.Name, h.version, row.Min, row.Max)
		b.refuseWithRemedy(r, why, versionRemedy(row, h.version))
		return
	}
	r.Body = row.request(h.version)
	r.flexible = r.Body.IsFlexible()
	if err := r.decode(h.body); err != nil {
		b.refuse(r, fmt.Sprintf("cannot decode %s version %d: %v", row.Name, h.version, err))
		return
	}
	if r.outlastsAbsence() {
		r.Close("")
		return
	}
	if !row.keeps && !r.tagged {
		sr.Recycle()
	}
	if row.coordinated {
		r.Info().coordinated.Store(clock.Millis(b.Clock.Now()))
	}
	r.Info().activity.record(r)
	r.notePipelineWait()
	r.loggingIn = r.Info().login.state != loggedIn
	if r.Info().order.admit(r) {
		b.start(r)
	}
}

// start handles a request whose turn has come. It runs on the connection's reader, unless the request was postponed.
func (b *Broker) start(r *Request) {
	b.catchUp.await(r)
	if b.hasQuotas() {
		b.handleMetered(r)
	} else {
		b.handle(r)
	}
}

// handle authorizes a decoded request and calls its handler.
func (b *Broker) handle(r *Request) {
	if !b.authorize(r) {
		return
	}
	r.auditChanges()
	if r.admitMutations() {
		b.serveWithinBudget(r)
	}
}

// requestOf makes the empty request of a version. The message library ends one version before ours.
func requestOf(key, version int16) kmsg.Request {
	if key == int16(kmsg.InitProducerID) && version >= phases.InitVersion {
		return phases.NewInitProducerIDRequest()
	}
	return kmsg.RequestForKey(key)
}

const (
	// unreservedCost is the estimated memory up to which a request bypasses the budget, so that
	// heartbeats and ordinary Produce and Fetch requests never wait for large requests.
	unreservedCost = 128 << 10
	// maxReservedWaitMs bounds how long a parked Fetch holds a part of the budget.
	maxReservedWaitMs = 10_000
)

// decode validates the body, reserves memory for the request and its response, and decodes it.
func (r *Request) decode(body []byte) error {
	if r.flexible {
		var err error
		if body, err = skipTags(body); err != nil {
			return err
		}
	}
	memory, err := schema.Check(r.Key, r.Version, body)
	if err != nil {
		return err
	}
	r.tagged = memory.Tagged
	r.cost = int32(min(memory.Cost, math.MaxInt32))
	if memory.Cost <= unreservedCost {
		return r.readBody(body)
	}
	if err := r.Reserve(weighted(r.Key, memory.Cost)); err != nil {
		return err
	}
	err = r.readBody(body)
	if fetch, ok := r.Body.(*kmsg.FetchRequest); ok {
		fetch.MaxWaitMillis = min(fetch.MaxWaitMillis, maxReservedWaitMs)
	}
	return err
}

// readBody fills in r.Body. The hot APIs alias the frame, strings too: their handlers copy what
// they keep (A4).
func (r *Request) readBody(body []byte) error {
	if r.row.aliases {
		if u, ok := r.Body.(kmsg.UnsafeReadFrom); ok {
			return u.UnsafeReadFrom(body)
		}
	}
	return r.Body.ReadFrom(body)
}

// refuse closes the connection, as Kafka does, and records why: the client sees only an end of file.
func (b *Broker) refuse(r *Request, why string) {
	b.refuseWithRemedy(r, why, "check the client's version and settings")
}

func (b *Broker) refuseWithRemedy(r *Request, why, remedy string) {
	if c := DescribeConn(r.Conn); c.Software != "" {
		why += "; the client is " + strings.TrimSpace(c.Software+" "+c.SoftwareVersion)
	}
	s := r.subject(samples.RequestRejected, "connection_closed", acl.Resource{})
	s.Request = kmsg.NameForKey(r.Key)
	b.decide(s, why, remedy)
	r.Close("") // The server logs only a reason that is not empty.
}
