package offsets

import (
	"slices"
	"strconv"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
)

// Table holds an offset for each of its partitions.
type Table map[ops.Partition]int64

// ParseTable reads lines of topic, partition and offset. The separator is white space (rpk), a comma
// (kafka-consumer-groups.sh --export), a semicolon or a slash (sluice group offsets -o name). Lines may end in CR. A header
// row may name the three columns in any order, and may follow a title.
func ParseTable(data string) (Table, error) {
	table, order := Table{}, []int{0, 1, 2}
	lines := strings.Split(strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(data), "\n")
	header := slices.IndexFunc(lines, func(text string) bool { return columnOrder(cells(text)) != nil })
	for i, text := range lines {
		line, fields := i+1, cells(text)
		if len(fields) == 0 || strings.HasPrefix(fields[0], "#") || line == 1 && len(fields) == 1 && strings.HasPrefix(fields[0], "sep=") {
			continue
		}
		if named := columnOrder(fields); named != nil && len(table) == 0 {
			order = named
			continue
		}
		p, offset, ok := parseRow(fields, order)
		if !ok && i < header {
			continue
		}
		if !ok {
			return nil, ops.Errorf(ops.Invalid, "line %d: expected TOPIC PARTITION OFFSET, got %.80q", line, text)
		}
		if _, repeated := table[p]; repeated {
			return nil, ops.Errorf(ops.Invalid, "line %d: %s/%d is listed twice", line, p.Topic, p.Number)
		}
		table[p] = offset
	}
	if len(table) == 0 {
		return nil, ops.Errorf(ops.Invalid, "no offsets are listed")
	}
	return table, nil
}

// separators also drops the byte order mark of each further file in a concatenation.
var separators = strings.NewReplacer(",", " ", ";", " ", "/", " ", `"`, "", "\ufeff", "")

func cells(line string) []string { return strings.Fields(separators.Replace(line)) }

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

func parseRow(fields []string, order []int) (ops.Partition, int64, bool) {
	if len(fields) != 3 {
		return ops.Partition{}, 0, false
	}
	number, numberErr := strconv.ParseUint(fields[order[1]], 10, 31)
	offset, offsetErr := strconv.ParseUint(fields[order[2]], 10, 63)
	return ops.Partition{Topic: fields[order[0]], Number: int32(number)}, int64(offset), numberErr == nil && offsetErr == nil
}
