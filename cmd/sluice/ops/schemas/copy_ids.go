package schemas

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
)

// reservedSubject holds a schema for a moment. A registry keeps issuing above an id that it has seen.
const reservedSubject = "_sluice_reserved_id"

// highestID returns the highest id that a registry has issued in the context of a version, or 0 if it does not say.
func (r *Registry) highestID(ctx context.Context, v Version) (int, error) {
	path := fmt.Sprintf("/schemas/ids/%d?fetchMaxId=true&subject=%s", v.ID, url.QueryEscape(v.Subject))
	found, err := optional(get[struct{ MaxID int }](ctx, r, path))
	return found.MaxID, err
}

// newest returns the version with the highest id of each context.
func (c contents) newest() map[string]Version {
	found := map[string]Version{}
	for _, v := range c.versions() {
		if name := contextOf(v.Subject); v.ID > found[name].ID {
			found[name] = v
		}
	}
	return found
}

func (p *CopyPlan) planReserve(ctx context.Context, from *Registry) error {
	p.Reserve = map[string]Version{}
	listed, there := p.source.newest(), p.target.newest()
	if len(listed) == 0 {
		p.UnknownHighest = []string{"."}
	}
	for _, name := range slices.Sorted(maps.Keys(listed)) {
		highest, err := from.highestID(ctx, listed[name])
		reached := max(listed[name].ID, there[name].ID)
		if v, ok := there[name]; ok && err == nil && highest > reached {
			reached, err = p.to.highestID(ctx, v)
		}
		var last Version
		if err == nil && highest > reached {
			// The source may still serve the schema, or may have registered it after the listing.
			last, err = optional(get[Version](ctx, from, fmt.Sprintf("/schemas/ids/%d?subject=%s", highest, url.QueryEscape(cmp.Or(name, ":.:")))))
		}
		switch {
		case ops.KindOf(err) == ops.Denied || err == nil && highest == 0:
			p.UnknownHighest = append(p.UnknownHighest, cmp.Or(name, "."))
		case err != nil:
			return fmt.Errorf("read the highest id: %w", err)
		case highest > reached:
			p.Reserve[name] = Version{ID: highest, Schema: last.Schema}
		}
	}
	return nil
}

// reserveIDs imports each id and deletes it permanently, because the API cannot set the next id.
func (p *CopyPlan) reserveIDs(ctx context.Context) error {
	copied, there := p.source.newest(), p.target.newest()
	for name, v := range p.Reserve {
		if v.ID <= max(copied[name].ID, there[name].ID) {
			continue
		}
		subject := name + reservedSubject
		v.Text = cmp.Or(v.Text, fmt.Sprintf(`{"type":"record","name":"Deleted%d","namespace":"sluice","fields":[]}`, v.ID))
		err := p.to.setMode(ctx, subject, importMode)
		if err == nil {
			_, err = call[json.RawMessage](ctx, p.to, http.MethodPost, subjectPath(subject)+"/versions", v)
		}
		if err == nil {
			err = p.to.Delete(ctx, subject, 0, true)
		}
		if err = cmp.Or(err, p.to.setMode(ctx, subject, "")); err != nil {
			return fmt.Errorf("reserve id %s%d: %w", name, v.ID, err)
		}
	}
	return nil
}
