package api

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/log/view"
	"github.com/sluicelog/sluice/replica/engine"
)

// listBoundaries returns the offsets of ListOffsets v0, in descending order: the high watermark, the start of each
// segment, and the log start. For a timestamp it returns the starts of the segments whose records are all older, and
// the high watermark if every record is.
//
// Kafka goes by the modification time of the files. Sluice goes by the records, because the files of a rebuilt replica
// are new. A view counts as one segment, and so do the records that are only in object storage.
func (b *Broker) listBoundaries(
	r *Request, t *Topic, ask kmsg.ListOffsetsRequestTopicPartition, budget *view.Budget,
) ([]int64, listedEnd, error) {
	offsetAt := func(timestamp int64) (int64, listedEnd, error) {
		query := ask
		query.Timestamp = timestamp
		found := kmsg.ListOffsetsResponseTopicPartition{Offset: -1}
		end, err := b.listOne(r, &found, t, query, engine.ReadUncommitted, budget)
		return found.Offset, end, err
	}

	start, _, err := offsetAt(listEarliest)
	if err != nil {
		return nil, listedEnd{}, err
	}
	if ask.Timestamp == listEarliest {
		return []int64{start}, listedEnd{}, nil
	}

	latest, end, err := offsetAt(listLatest)
	if err != nil {
		return nil, listedEnd{}, err
	}

	offsets := []int64{start}
	if t.views == nil {
		for _, s := range end.p.Log().Sources().Local() {
			if base := int64(s.BaseOffset()); start < base && base < latest {
				offsets = append(offsets, base)
			}
		}
	}
	if start < latest {
		offsets = append(offsets, latest)
	}

	if ask.Timestamp != listLatest {
		firstNewer, _, err := offsetAt(ask.Timestamp)
		if err != nil {
			return nil, listedEnd{}, err
		}
		if firstNewer >= 0 {
			notAfter, _ := slices.BinarySearch(offsets, firstNewer+1)
			offsets = offsets[:max(notAfter-1, 0)] // The last of those starts the segment that has the record.
		}
	}

	slices.Reverse(offsets)
	return offsets, end, nil
}
