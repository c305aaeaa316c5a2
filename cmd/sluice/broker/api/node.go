package api

import (
	"context"
	"net"

	"github.com/sluicelog/sluice/cmd/sluice/calls"
	samples "github.com/sluicelog/sluice/cmd/sluice/calls/activity"
	"github.com/sluicelog/sluice/cmd/sluice/calls/health"
	"github.com/sluicelog/sluice/cmd/sluice/calls/uses"
	"github.com/sluicelog/sluice/kafkaproto"
)

// Node is what the handlers ask the process around the broker. The methods with a context can wait for other nodes.
type Node interface {
	// Problems returns this broker's problems, and optionally those of the dedicated controllers. It omits stuck queues,
	// whose details depend on the client's permissions.
	Problems(ctx context.Context, withControllers bool) []health.Problem
	// Activity adds up the samples of all brokers.
	Activity(ctx context.Context, q samples.Query) samples.Report
	// Report returns a node's part of sluice cluster report.
	Report(context.Context, kafkaproto.NodeID) (calls.NodeReport, error)
	// Obstacles returns this broker's and the dedicated controllers' reasons against a rolling restart.
	Obstacles(context.Context) []string

	// Unready names the checks of /readyz that fail.
	Unready() []string
	// OpenListeners returns the listeners that take anonymous or unencrypted clients, without those clients.
	OpenListeners() []uses.OpenListener
	// Copies returns the progress of reassignments and rebuilds as of the last sample.
	Copies() calls.CopyReport
	// Latency returns the recent produce latency.
	Latency() samples.Latency
	// RoundTrips returns the measured round trips to other nodes.
	RoundTrips() []samples.RoundTrip
	// ValidateTLS checks proposed dynamic TLS and SASL settings of this broker. set names the keys that the request sets.
	ValidateTLS(dynamic map[string]string, set []string) error
	// IsContainerHost reports whether a client may have come through a published port of the broker's container.
	IsContainerHost(client net.IP) bool
}
