package offsets

import (
	"io"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"github.com/sluicelog/sluice/cmd/sluice/internal/service"
)

// Table holds an offset for each of its partitions.
type Table map[service.Partition]int64

// ParseTable reads lines of topic, partition and offset. The separator is white space (rpk), a comma
// (kafka-consumer-groups.sh --export), a semicolon or a slash (sluice group offsets -o name). The text may be UTF-16
// with a byte order mark, lines may end in CR, and a header row may name the three columns in any order.
func ParseTable(r io.Reader) (Table, error) {
	data, err := io.ReadAll(transform.NewReader(r, unicode.BOMOverride(transform.Nop)))
	if err != nil {
		return nil, err
	}
	table, order := Table{}, []int{0, 1, 2}
	separators := strings.NewReplacer(",", " ", ";", " ", "/", " ", `"`, "", "\ufeff", "")
	for i, text := range strings.Split(strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(string(data)), "\n") {
		line, fields := i+1, strings.Fields(separators.Replace(text))
		if len(fields) == 0 || strings.HasPrefix(fields[0], "#") || line == 1 && len(fields) == 1 && strings.HasPrefix(fields[0], "sep=") {
			continue
		}
		if named := columnOrder(fields); named != nil && len(table) == 0 {
			order = named
			continue
		}
		p, offset, ok := parseRow(fields, order)
		if !ok {
			return nil, service.Errorf(service.Invalid, "line %d: expected TOPIC PARTITION OFFSET, got %.80q", line, text)
		}
		if _, repeated := table[p]; repeated {
			return nil, service.Errorf(service.Invalid, "line %d: %s/%d is listed twice", line, p.Topic, p.Number)
		}
		table[p] = offset
	}
	if len(table) == 0 {
		return nil, service.Errorf(service.Invalid, "no offsets are listed")
	}
	return table, nil
}

// columnOrder returns the positions of topic, partition and offset in a header row, or nil for any other row.
func columnOrder(fields []string) (order []int) {
	for _, name := range []string{"topic", "partition", "offset"} {
		at := slices.IndexFunc(fields, func(field string) bool { return strings.EqualFold(field, name) })
		if at < 0 || len(fields) != 3 {
			return nil
		}
		order = append(order, at)
	}
	return order
}

func parseRow(fields []string, order []int) (service.Partition, int64, bool) {
	if len(fields) != 3 {
		return service.Partition{}, 0, false
	}
	number, numberErr := strconv.ParseUint(fields[order[1]], 10, 31)
	offset, offsetErr := strconv.ParseUint(fields[order[2]], 10, 63)
	return service.Partition{Topic: fields[order[0]], Number: int32(number)}, int64(offset), numberErr == nil && offsetErr == nil
}
