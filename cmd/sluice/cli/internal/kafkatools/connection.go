package kafkatools

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/kafkaproto/units"
)

const connectionFlags = "bootstrap-server= command-config="

// defaultTimeout is Kafka's default.api.timeout.ms.
const defaultTimeout = time.Minute

// Connection is the way to a cluster.
type Connection struct {
	Bootstrap string
	// Properties has only keys that the Host supports.
	Properties map[string]string
	Timeout    time.Duration
	// Impatient fails at once if no broker accepts a connection.
	Impatient bool
}

// tuning has the properties that change neither what is stored nor what is printed.
const tuning = `batch.size buffer.memory client.dns.lookup connections.max.idle.ms fetch.max.bytes fetch.max.wait.ms fetch.min.bytes
	heartbeat.interval.ms max.partition.fetch.bytes max.poll.interval.ms max.poll.records metadata.max.age.ms receive.buffer.bytes
	reconnect.backoff.max.ms reconnect.backoff.ms request.timeout.ms retries retry.backoff.ms send.buffer.bytes session.timeout.ms`

// ofOtherClients has the properties that a shared file holds for consumers and producers. Those tools take them out first.
const ofOtherClients = `auto.offset.reset enable.auto.commit enable.idempotence group.id
	key.deserializer value.deserializer key.serializer value.serializer`

// properties merges the file and the properties on the command line.
func (c *call) properties() (map[string]string, error) {
	values := map[string]string{}
	if c.has("command-config") {
		file, err := c.ReadProperties(c.get("command-config"))
		if err != nil {
			return nil, fmt.Errorf("read the client properties: %w", err)
		}
		maps.Copy(values, file)
	}

	given, err := c.pairs("command-property")
	maps.Copy(values, given)
	return values, err
}

// take removes a property, and returns its value.
func take(properties map[string]string, key string) string {
	defer delete(properties, key)
	return strings.TrimSpace(properties[key])
}

func millis(name, text string) (time.Duration, error) {
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil || n < 0 {
		return 0, usagef("invalid %s %q: expected a number of milliseconds", name, text)
	}
	return units.Duration(max(n, 1), time.Millisecond), nil
}

// connection translates the properties that are left when the tool has taken its own.
func (c *call) connection(properties map[string]string) (Connection, error) {
	to := Connection{Bootstrap: c.get("bootstrap-server"), Properties: properties, Timeout: defaultTimeout}
	if inFile := take(properties, "bootstrap.servers"); to.Bootstrap == "" {
		to.Bootstrap = inFile
	}
	if to.Bootstrap == "" {
		return to, usagef("--bootstrap-server is required")
	}

	for _, key := range []string{"default.api.timeout.ms", "delivery.timeout.ms", "max.block.ms"} {
		if text := take(properties, key); text != "" {
			var err error
			if to.Timeout, err = millis(key, text); err != nil {
				return to, err
			}
		}
	}

	for _, key := range slices.Sorted(maps.Keys(properties)) {
		switch {
		case c.Supports(key):
			continue
		case slices.Contains(strings.Fields(tuning+" "+ofOtherClients), key):
			c.Sayf("warning: the client property %s has no effect on this command", key)
			delete(properties, key)
		case strings.Trim(key, "abcdefghijklmnopqrstuvwxyz.") != "" || !strings.Contains(key, "."): // It may be part of a secret.
			return to, usagef("the client properties have a line that is not a supported key=value")
		default:
			return to, usagef("the client property %s is not supported", key)
		}
	}
	return to, nil
}

func (c *call) adminConnection() (Connection, error) {
	properties, err := c.properties()
	if err != nil {
		return Connection{}, err
	}
	return c.connection(properties)
}

// admin waits for a broker, and runs fn.
func (c *call) admin(fn func(context.Context, *ops.Client) error) error {
	to, err := c.adminConnection()
	if err == nil && c.has("timeout") {
		to.Timeout, err = millis("--timeout", c.get("timeout"))
	}
	if err != nil {
		return err
	}
	return c.Admin(to, fn)
}
