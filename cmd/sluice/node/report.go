package node

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"regexp"
	"runtime"
	"runtime/pprof"
	"sync"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/broker/host"
	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto"
	"github.com/sluicelog/sluice/kafkaproto/clock"
	"github.com/sluicelog/sluice/kafkaproto/task"
)

// methodReport asks a node for its part of sluice cluster report.
var methodReport = host.Method[struct{}, calls.NodeReport]{
	ID: 0x720, Request: host.Binary[struct{}](), Response: host.JSON[calls.NodeReport](), Timeout: 30 * time.Second, StreamLimit: 32 << 20,
}

const cpuProfileTime = 2 * time.Second

// The parts of a URL that can hold credentials.
var urlUser, urlQuery = regexp.MustCompile(`://\S*@`), regexp.MustCompile(`(://[^?\s]*)\?\S*`)

// serveReports lets clients ask this node for its report, and for that of a node which they cannot reach.
func (n *Node) serveReports() {
	var running sync.Mutex // bounds the memory of reports
	methodReport.Handle(n.parts.Peers, func(ctx context.Context, _ kafkaproto.NodeID, _ struct{}) (calls.NodeReport, error) {
		if !running.TryLock() {
			return calls.NodeReport{}, errors.New("the node is writing another report")
		}
		defer running.Unlock()
		return n.report(ctx), nil
	})
}

// report collects the files. Profiles are in the Protobuf format, which has call stacks but no arguments or memory contents.
func (n *Node) report(ctx context.Context) calls.NodeReport {
	r := calls.NodeReport{Files: map[string][]byte{
		"settings.properties": n.publicSettings(),
		"version.txt": fmt.Appendf(nil, "sluice %s\n%s %s/%s\n%d CPUs\nfeature level %d\n", n.o.Version, runtime.Version(), runtime.GOOS,
			runtime.GOARCH, runtime.GOMAXPROCS(0), n.controller.Image().FeatureLevel()),
	}}
	add := func(name string, content []byte, err error) {
		if err != nil {
			r.Missing = append(r.Missing, fmt.Sprintf("%s: %v", name, err))
		} else {
			r.Files[name] = content
		}
	}
	for _, name := range []string{"goroutine", "goroutineleak", "heap"} {
		var profile bytes.Buffer
		err := pprof.Lookup(name).WriteTo(&profile, 0)
		add(name+".pprof", profile.Bytes(), err)
	}
	var cpu bytes.Buffer
	err := pprof.StartCPUProfile(&cpu)
	if err == nil {
		err = task.Sleep(ctx, clock.System, cpuProfileTime)
		pprof.StopCPUProfile()
	}
	add("cpu.pprof", cpu.Bytes(), err)
	metrics, err := n.admin.CompressedMetrics(ctx)
	add("metrics.txt.gz", metrics, err)
	return r
}

// publicSettings lists the settings that do not have their defaults. Passwords and unknown keys have no value.
func (n *Node) publicSettings() (text []byte) {
	for _, e := range n.config.DescribeBroker() {
		value := "[hidden]"
		if e.Value != nil && !e.Sensitive {
			value = urlQuery.ReplaceAllString(urlUser.ReplaceAllString(*e.Value, "://"), "$1")
		}
		if e.Source != config.SourceDefault {
			text = fmt.Appendf(text, "%s=%s\n", e.Name, value)
		}
	}
	return text
}
