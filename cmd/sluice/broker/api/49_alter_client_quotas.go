package api

import (
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/kafkaproto"
)

// alterClientQuotas handles key 49, versions 0 and 1 (KIP-546). Each entry succeeds or fails as a whole.
func (b *Broker) alterClientQuotas(r *Request) {
	req := r.Body.(*kmsg.AlterClientQuotasRequest)
	cmd := meta.AlterQuotas{ValidateOnly: req.ValidateOnly}
	errs := make([]error, len(req.Entries))
	var submitted []int // the entry of each change
	for i := range req.Entries {
		var change meta.QuotaChange
		if change, errs[i] = quotaChange(&req.Entries[i]); errs[i] == nil {
			cmd.Changes, submitted = append(cmd.Changes, change), append(submitted, i)
		}
	}
	b.Controller.SubmitFor(r.memoryOwner(), cmd, func(result meta.Result, err error) {
		for n, i := range submitted {
			if errs[i] = err; err == nil {
				errs[i] = result.(meta.QuotasAltered).Changes[n].Err
			}
		}
		resp := kmsg.NewPtrAlterClientQuotasResponse()
		for i, entry := range req.Entries {
			row := appendNew(&resp.Entries)
			row.ErrorCode, row.ErrorMessage = kafkaproto.Code(errs[i]), kafkaproto.Message(errs[i])
			for _, part := range entry.Entity {
				row.Entity = append(row.Entity, kmsg.AlterClientQuotasResponseEntryEntity{Type: part.Type, Name: part.Name})
			}
		}
		resp.Entries = withoutRepeats(resp.Entries, func(e *kmsg.AlterClientQuotasResponseEntry) string {
			return string((&kmsg.AlterClientQuotasResponse{Version: 1, Entries: []kmsg.AlterClientQuotasResponseEntry{*e}}).AppendTo(nil))
		})
		r.Respond(resp)
	})
}

// quotaChange translates an entry. If the entry repeats an entity type, it keeps only the last, as Kafka does.
func quotaChange(entry *kmsg.AlterClientQuotasRequestEntry) (change meta.QuotaChange, err error) {
	slices.Reverse(entry.Entity)
	entry.Entity = withoutRepeats(entry.Entity, func(part *kmsg.AlterClientQuotasRequestEntryEntity) string { return part.Type })
	slices.Reverse(entry.Entity)
	for _, part := range entry.Entity {
		if err := change.Entity.Add(part.Type, part.Name); err != nil {
			return change, err
		}
	}
	for _, op := range entry.Ops {
		value := meta.ConfigValue{Name: op.Key}
		if !op.Remove {
			value.Value = new(strconv.FormatFloat(op.Value, 'g', -1, 64))
		}
		change.Values = append(change.Values, value)
	}
	return change, nil
}
