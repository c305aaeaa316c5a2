package limits

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/calls"
	"github.com/sluicelog/sluice/cmd/sluice/calls/prefixes"
	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/controller/limit"
)

// ErrUnsupported is the error of a cluster that cannot have limits.
var ErrUnsupported = ops.Errorf(ops.Conflict, "the broker has no limits by prefix: it runs Apache Kafka or a release before 0.14")

func ask(ctx context.Context, c *ops.Client, q prefixes.Query) (prefixes.Report, error) {
	report, err := ops.Ask(ctx, c, calls.Limits, q)
	switch {
	case errors.Is(err, calls.ErrAbsent):
		return report, ErrUnsupported
	case err == nil && report.Error != "":
		err = errors.New(report.Error)
	}
	return report, ops.Explain("read the limits", err, "")
}

// List returns the values of the limits that the client may see, by prefix.
func List(ctx context.Context, c *ops.Client) (map[string]map[string]string, error) {
	report, err := ask(ctx, c, prefixes.Query{})
	all := make(map[string]map[string]string)
	for _, use := range report.Limits {
		all[use.Prefix] = use.Values
	}
	return all, err
}

// Breaches returns the rules that the topics under a prefix break.
func Breaches(ctx context.Context, c *ops.Client, prefix string) ([]limit.Breach, error) {
	report, err := ask(ctx, c, prefixes.Query{})
	return Under(report.Breaches, prefix), err
}

// Under returns the breaches of the topics and totals whose names begin with a prefix.
func Under(all []limit.Breach, prefix string) []limit.Breach {
	return slices.DeleteFunc(append([]limit.Breach{}, all...), func(b limit.Breach) bool {
		return !strings.HasPrefix(cmp.Or(b.Topic, b.Prefix), prefix)
	})
}

// Row is a limit with all that its topics use.
type Row struct {
	prefixes.Use
	prefixes.Stored
	// Complete is false if Stored lacks a broker.
	Complete bool `json:"bytes_complete"`
}

// Report is the use of the prefixes that the client may see.
type Report struct {
	Rows     []Row
	Breaches []limit.Breach
	// Missing has the reason for each broker whose bytes are left out.
	Missing []error
}

// Usage returns what each limited prefix uses.
func Usage(ctx context.Context, c *ops.Client) (Report, error) {
	limited, err := ask(ctx, c, prefixes.Query{Traffic: true})
	report := Report{Rows: []Row{}, Breaches: limited.Breaches}
	if err != nil || len(limited.Limits) == 0 {
		return report, err
	}

	cluster, err := calls.DescribeCluster(ctx, c, calls.WithFenced, calls.Retired.With(calls.Empty{}))
	if err != nil {
		return report, ops.Explain("list the brokers", err, "")
	}
	retired, _ := calls.Retired.Get(&cluster.UnknownTags) // Without the list, these brokers count as missing.
	brokers := slices.DeleteFunc(calls.BrokerIDs(cluster), func(id int32) bool { return slices.Contains(retired, id) })

	ctx, cancel := ops.Optional(ctx)
	defer cancel()
	replies, err := calls.SendAll(ctx, calls.StoredByPrefix, c.Broker, brokers, calls.Empty{})
	for _, reply := range replies {
		if reply.Err != nil {
			report.Missing = append(report.Missing, reply.Err)
		}
	}

	for _, use := range limited.Limits {
		row := Row{Use: use, Complete: len(report.Missing) == 0}
		for _, reply := range replies {
			row.Disk += reply.Value[use.Prefix].Disk
			row.Bucket += reply.Value[use.Prefix].Bucket
		}
		report.Rows = append(report.Rows, row)
	}
	return report, err
}
