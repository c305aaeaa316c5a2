package schemas

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
)

// importMode is the only mode in which a registry accepts ids.
const importMode = "IMPORT"

// CopyPlan lists the changes that give one registry the schemas of another, with equal ids and version numbers.
type CopyPlan struct {
	Missing  []Version // in an order that puts references first
	Deletes  []Version // soft-deleted in the source
	Present  int       // versions that the destination already has
	Subjects []string  // all that change, also in their settings alone
	// GlobalConfig reports that the global config is copied, and GlobalConfigKept that it differs but stays, because
	// the destination has subjects of its own.
	GlobalConfig, GlobalConfigKept bool
	// Reserve has the ids that the source issued last and no longer lists, by context. Records may still name them.
	Reserve map[string]Version
	// UnknownHighest names the contexts for which the source does not report its highest id.
	UnknownHighest []string

	to             *Registry
	source, target contents
	unusable       map[versionKey]string
}

// Done reports whether nothing is left to copy.
func (p *CopyPlan) Done() bool { return len(p.Subjects) == 0 && len(p.Reserve) == 0 && !p.GlobalConfig }

// PlanCopy compares two registries. It fails if the destination has another schema under an id or version of the source.
func PlanCopy(ctx context.Context, from, to *Registry) (*CopyPlan, error) {
	source, err := from.read(ctx, nil)
	if err != nil {
		return nil, fmt.Errorf("read the source: %w", err)
	}
	p, err := planCopy(ctx, source, to)
	if err != nil {
		return nil, err
	}
	return p, p.planReserve(ctx, from)
}

func planCopy(ctx context.Context, source contents, to *Registry) (p *CopyPlan, err error) {
	p = &CopyPlan{to: to, source: source, unusable: map[versionKey]string{}}
	if p.target, err = to.read(ctx, slices.Collect(maps.Keys(source.subjects))); err != nil {
		return nil, fmt.Errorf("read the destination: %w", err)
	}
	if err := p.checkConflicts(ctx); err != nil {
		return nil, err
	}
	visited := map[versionKey]bool{}
	for _, v := range source.versions() {
		p.add(v, visited)
	}
	slices.Reverse(p.Deletes) // a version is deleted before its references
	for _, v := range slices.Concat(p.Missing, p.Deletes) {
		p.Subjects = append(p.Subjects, v.Subject)
	}
	for name, s := range source.subjects {
		if t := p.target.subjects[name]; !t.config.includes(s.config) || t.mode != p.finalMode(name) {
			p.Subjects = append(p.Subjects, name)
		}
	}
	slices.Sort(p.Subjects)
	p.Subjects = slices.Compact(p.Subjects)
	if !p.target.config.includes(source.config) {
		p.GlobalConfigKept = len(p.target.subjects) > len(source.subjects)
		p.GlobalConfig = !p.GlobalConfigKept
	}
	return p, nil
}

// finalMode returns the mode that a subject keeps. IMPORT in the destination is left by an interrupted copy.
func (p *CopyPlan) finalMode(subject string) string {
	for _, c := range []contents{p.source, p.target} {
		if mode := c.subjects[subject].mode; mode != "" && mode != importMode {
			return mode
		}
	}
	return ""
}

type versionKey struct {
	subject string
	number  int
}

// add plans a version after its references.
func (p *CopyPlan) add(v Version, visited map[versionKey]bool) {
	if visited[versionKey{v.Subject, v.Number}] {
		return
	}
	visited[versionKey{v.Subject, v.Number}] = true
	for _, ref := range v.qualifiedReferences() {
		if needed, ok := p.source.subjects[strings.TrimPrefix(ref.Subject, ":.:")].versions[ref.Version]; ok {
			p.add(needed, visited)
		}
	}
	there, present := p.target.subjects[v.Subject].versions[v.Number]
	if present {
		p.Present++
	} else {
		p.Missing = append(p.Missing, v)
	}
	if v.Deleted && !there.Deleted {
		p.Deletes = append(p.Deletes, v)
	}
}

func (p *CopyPlan) checkConflicts(ctx context.Context) error {
	type idKey struct {
		context string
		id      int
	}
	byID := map[idKey]Version{}
	for _, v := range p.target.versions() {
		byID[idKey{contextOf(v.Subject), v.ID}] = v
	}
	var conflicts []string
	for _, v := range p.source.versions() {
		there, present := p.target.subjects[v.Subject].versions[v.Number]
		holder, taken := byID[idKey{contextOf(v.Subject), v.ID}]
		switch {
		case present && there.ID != v.ID:
			conflicts = append(conflicts, fmt.Sprintf("%s has id %d in the source and %d in the destination", v.Label(), v.ID, there.ID))
		case there.Deleted && !v.Deleted:
			conflicts = append(conflicts, v.Label()+" is soft-deleted in the destination only")
		case taken:
			same, err := p.to.holds(ctx, holder, v.Schema)
			if err != nil {
				return fmt.Errorf("read the destination: %w", err)
			}
			if !same {
				conflicts = append(conflicts, fmt.Sprintf("id %d of %s is another schema in the destination (%s)", v.ID, v.Label(), holder.Label()))
			}
		}
	}
	if len(conflicts) == 0 {
		return nil
	}
	if len(conflicts) > 10 {
		conflicts = append(conflicts[:10], fmt.Sprint("and ", len(conflicts)-10, " more"))
	}
	return ops.Errorf(ops.Conflict, "the registries conflict: %s; copy into an empty registry", strings.Join(conflicts, "; "))
}

// holds reports whether a version has a schema. Registries print schemas differently, so the registry decides if the
// texts differ.
func (r *Registry) holds(ctx context.Context, v Version, s Schema) (bool, error) {
	if v.Format() == s.Format() && v.lines() == s.lines() {
		return true, nil
	}
	found, err := optional(call[Version](ctx, r, http.MethodPost, subjectPath(v.Subject)+"?deleted=true", s))
	return found.ID == v.ID, about(v.Subject, err)
}

// Apply carries out the plan and then verifies the destination. After a failure, a new plan continues the copy.
// It skips a version that the destination rejects; Unusable reports it.
func (p *CopyPlan) Apply(ctx context.Context) error {
	if err := p.importVersions(ctx); err != nil {
		return err
	}
	if err := p.reserveIDs(ctx); err != nil {
		return err
	}
	for _, subject := range p.Subjects {
		if err := p.copySettings(ctx, subject); err != nil {
			return about(subject, err)
		}
	}
	if p.GlobalConfig {
		if _, err := call[json.RawMessage](ctx, p.to, http.MethodPut, "/config", p.source.config); err != nil {
			return fmt.Errorf("global config: %w", err)
		}
	}
	left, err := planCopy(ctx, p.source, p.to)
	switch {
	case err != nil:
		return err
	case len(left.Subjects) > 0:
		return fmt.Errorf("the destination accepted the copy, but its versions or settings of subject %q still differ", left.Subjects[0])
	case left.GlobalConfig:
		return errors.New("the destination accepted the copy, but its global config still differs")
	}
	return nil
}

// importVersions takes a round trip for each version, because a version must follow its references and predecessors.
func (p *CopyPlan) importVersions(ctx context.Context) error {
	for _, subject := range p.Subjects {
		if err := p.to.setMode(ctx, subject, importMode); err != nil {
			return about(subject, err)
		}
	}
	for _, v := range p.Missing {
		body := Version{Number: v.Number, ID: v.ID, GUID: v.GUID, Schema: v.Schema}
		_, err := call[json.RawMessage](ctx, p.to, http.MethodPost, subjectPath(v.Subject)+"/versions", body)
		if body.GUID = ""; ops.KindOf(err) == ops.Invalid && v.GUID != "" { // Not every registry knows the field.
			_, err = call[json.RawMessage](ctx, p.to, http.MethodPost, subjectPath(v.Subject)+"/versions", body)
		}
		if ops.KindOf(err) == ops.Invalid {
			p.unusable[versionKey{v.Subject, v.Number}] = fmt.Sprintf("%s (id %d) was not copied: %v", v.Label(), v.ID, err)
			delete(p.source.subjects[v.Subject].versions, v.Number)
			if name := contextOf(v.Subject); v.ID > p.Reserve[name].ID {
				p.Reserve[name] = Version{ID: v.ID}
			}
		} else if err != nil {
			return fmt.Errorf("import %s: %w", v.Label(), err)
		}
	}
	for _, v := range p.Deletes {
		if p.unusable[versionKey{v.Subject, v.Number}] != "" {
			continue
		}
		if err := p.to.Delete(ctx, v.Subject, v.Number, false); err != nil {
			return err
		}
	}
	return nil
}

// Unusable describes each version of the source that the destination has rejected or cannot parse. Call it once the
// plan is applied or done. A registry stores an import without parsing it, but must parse it to check compatibility.
func (p *CopyPlan) Unusable(ctx context.Context) ([]string, error) {
	found := slices.Sorted(maps.Values(p.unusable))
	for _, v := range p.source.versions() {
		path := "/compatibility" + subjectPath(v.Subject) + "/versions/latest"
		if _, err := optional(call[json.RawMessage](ctx, p.to, http.MethodPost, path, v.Schema)); ops.KindOf(err) == ops.Invalid {
			found = append(found, fmt.Sprintf("%s (id %d) is served by id, but the destination cannot parse it: %v", v.Label(), v.ID, err))
		} else if err != nil && !unsupported(err) {
			return nil, fmt.Errorf("verify %s: %w", v.Label(), err)
		}
	}
	return found, nil
}

func (p *CopyPlan) copySettings(ctx context.Context, subject string) error {
	if config := p.source.subjects[subject].config; len(config) > 0 {
		if _, err := call[json.RawMessage](ctx, p.to, http.MethodPut, "/config/"+segment(subject), config); err != nil {
			return err
		}
	}
	return p.to.setMode(ctx, subject, p.finalMode(subject))
}

// setMode sets the mode of a subject, or removes it if mode is empty.
func (r *Registry) setMode(ctx context.Context, subject, mode string) (err error) {
	if path := "/mode/" + segment(subject); mode == "" {
		_, err = optional(call[json.RawMessage](ctx, r, http.MethodDelete, path, nil))
	} else {
		_, err = call[json.RawMessage](ctx, r, http.MethodPut, path+"?force=true", map[string]string{"mode": mode})
	}
	return err
}
