package erasure

import (
	"bytes"
	"context"
	"encoding/hex"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/cmd/sluice/internal/features/registry/format"
	"github.com/sluicelog/sluice/kafkaproto/ask"
	"github.com/sluicelog/sluice/kafkaproto/feature"
)

// A broker compares a key by its JSON value if one request has the text both as it is and after a schema's prefix.

// spellingNote precedes the stored bytes in the note of a finding. Older clients print it, so it is also a remedy.
const spellingNote = "the key is stored in another spelling; erase it with --key-format hex "

// byValue reports whether the keys may be stored in spellings that only the files show.
func (k *Keys) byValue() bool { return k.mapper != nil && k.mapper.HasJSONSchema() }

// learnSpelling reports whether a finding names another spelling of a key. That is a form from the next expand on.
func (k *Keys) learnSpelling(f ask.Finding) bool {
	digits, found := strings.CutPrefix(f.Note, spellingNote)
	stored, err := hex.DecodeString(digits)
	if !found || err != nil || f.Key < 0 || !k.byValue() {
		return false
	}

	owner := k.owners[f.Key]
	if !slices.ContainsFunc(k.spellings[owner], func(other []byte) bool { return bytes.Equal(other, stored) }) {
		k.spellings[owner] = append(k.spellings[owner], stored)
	}
	if frame, err := format.ParseFrame(stored, nil); err == nil { // checkTypes knows a type by this form.
		prefix := bytes.TrimSuffix(stored, frame.Body)
		k.found[string(prefix)+string(k.named[owner])] = true
	}
	return true
}

// batch returns the indexes of the forms for one request, and the first form of the next. It repeats the text of a key
// whose forms began in an earlier request.
func (k *Keys) batch(first, total int) (indexes []int, next int) {
	for next = first; next < total; next++ {
		more := []int{next}
		if first > 0 && k != nil && k.byValue() {
			text := k.named[k.owners[next]]
			at := slices.IndexFunc(k.forms[:first], func(form []byte) bool { return bytes.Equal(form, text) })
			if at >= 0 && !slices.Contains(indexes, at) {
				more = append(more, at)
			}
		}
		if len(indexes)+len(more) > ask.MaxFileKeys {
			break
		}
		indexes = append(indexes, more...)
	}
	return indexes, next
}

// comparingBytes returns a sighting for each partition, unless a broker is known to compare keys by value.
func (c *Check) comparingBytes(ctx context.Context, to kmsg.Requestor, broker int32) (all []sighting) {
	ctx, cancel := context.WithTimeout(ctx, c.Patience)
	defer cancel()
	req := kmsg.NewPtrApiVersionsRequest()
	req.ClientSoftwareName = "sluice"
	req.ClientSoftwareVersion = "1" // A broker rejects an empty one.
	resp, err := req.RequestWith(ctx, to)

	isRecent := func(f kmsg.ApiVersionsResponseSupportedFeature) bool {
		return f.Name == feature.Name && feature.Level(f.MaxVersion) >= feature.Level10
	}
	if err == nil && slices.ContainsFunc(resp.SupportedFeatures, isRecent) {
		return nil
	}

	for partition := range c.ends {
		v := unsearched(partition, broker, "broker", "comparing JSON keys by value needs Sluice 0.8; upgrade it, or use --key-format hex")
		v.NeedsAction = err == nil
		if err != nil {
			v.Note = err.Error()
		}
		all = append(all, v)
	}
	return all
}
