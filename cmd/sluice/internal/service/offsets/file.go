package offsets

import (
	"bufio"
	"io"
	"strconv"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/internal/service"
)

// Table holds an offset for each of its partitions.
type Table map[service.Partition]int64

// ParseTable reads lines of topic, partition and offset. The separator is white space (rpk), a comma
// (kafka-consumer-groups.sh --export) or a slash (sluice group offsets -o name).
func ParseTable(r io.Reader) (Table, error) {
	table := Table{}
	separators := strings.NewReplacer(",", " ", "/", " ", `"`, "", "\ufeff", "")
	lines := bufio.NewScanner(r)
	for line := 1; lines.Scan(); line++ {
		fields := strings.Fields(separators.Replace(lines.Text()))
		if len(fields) == 0 || strings.HasPrefix(fields[0], "#") {
			continue
		}
		p, offset, ok := parseRow(fields)
		if !ok {
			return nil, service.Errorf(service.Invalid, "line %d: expected TOPIC PARTITION OFFSET, got %.80q", line, lines.Text())
		}
		if _, repeated := table[p]; repeated {
			return nil, service.Errorf(service.Invalid, "line %d: %s/%d is listed twice", line, p.Topic, p.Number)
		}
		table[p] = offset
	}
	if lines.Err() == nil && len(table) == 0 {
		return nil, service.Errorf(service.Invalid, "no offsets are listed")
	}
	return table, lines.Err()
}

func parseRow(fields []string) (service.Partition, int64, bool) {
	if len(fields) != 3 {
		return service.Partition{}, 0, false
	}
	number, numberErr := strconv.ParseUint(fields[1], 10, 31)
	offset, offsetErr := strconv.ParseUint(fields[2], 10, 63)
	return service.Partition{Topic: fields[0], Number: int32(number)}, int64(offset), numberErr == nil && offsetErr == nil
}
