package mirrors

import (
	"math"
	"slices"
	"strconv"
	"strings"
)

// SourceIDsKey is the topic setting that lists the ids which a promoted topic and its views had in other clusters. An
// entry is ID, or ID:END:END... with the offset of each partition from which the records may differ.
const SourceIDsKey = "mirror.source.topic.ids"

// AddSourceID returns a value of SourceIDsKey with another entry. It drops the oldest entries that do not fit.
// ends limits the older entries too, because their records came through the same copy.
func AddSourceID(list, id string, ends []int64) string {
	entries := strings.Split(strings.TrimPrefix(list+","+id, ","), ",")
	for i, entry := range entries {
		fields := strings.Split(entry, ":")
		unlimited := len(fields) == 1
		for n, end := range ends {
			if unlimited {
				fields = append(fields, strconv.FormatInt(end, 10))
			} else if n+1 < len(fields) {
				earlier, _ := strconv.ParseInt(fields[n+1], 10, 64) // a malformed end matches no offset
				fields[n+1] = strconv.FormatInt(min(earlier, end), 10)
			}
		}
		entries[i] = strings.Join(fields, ":")
	}
	list = strings.Join(entries, ",")
	for len(list) > math.MaxInt16 {
		_, list, _ = strings.Cut(list, ",")
	}
	return list
}

// HasSourceRecord reports whether, by a value of SourceIDsKey, an offset holds the record that it held in the topic id.
func HasSourceRecord(list, id string, partition int32, offset int64) bool {
	return slices.ContainsFunc(strings.Split(list, ","), func(entry string) bool {
		fields := strings.Split(entry, ":")
		if fields[0] != id || len(fields) == 1 {
			return fields[0] == id
		}
		if partition < 0 || int(partition) >= len(fields)-1 {
			return false
		}
		end, err := strconv.ParseInt(fields[1+partition], 10, 64)
		return err == nil && offset < end
	})
}
