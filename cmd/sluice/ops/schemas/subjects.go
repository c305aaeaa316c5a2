package schemas

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/roundtrip"
)

// Latest stands for the newest version of a subject.
const Latest = -1

// The formats of a schema.
const (
	Avro     = "AVRO"
	Protobuf = "PROTOBUF"
	JSON     = "JSON"
)

// Schema is what a registry stores under an id. Metadata and rules stay as received, so that a copy drops nothing.
type Schema struct {
	Type       string               `json:"schemaType,omitempty"`
	Text       string               `json:"schema"`
	References []sr.SchemaReference `json:"references,omitempty"`
	Metadata   json.RawMessage      `json:"metadata,omitempty"`
	RuleSet    json.RawMessage      `json:"ruleSet,omitempty"`
}

// Format returns Avro, Protobuf or JSON.
func (s Schema) Format() string { return cmp.Or(s.Type, Avro) }

// Version is a schema under a subject.
type Version struct {
	Subject string `json:"subject,omitempty"`
	Number  int    `json:"version,omitempty"`
	ID      int    `json:"id,omitempty"`
	GUID    string `json:"guid,omitempty"`
	Deleted bool   `json:"deleted,omitempty"` // softly
	Schema
	// Target is the subject that has the version, if Subject is an alias or belongs to a view.
	Target string `json:"-"`
}

// under returns the version under the subject that a request has named.
func (v Version) under(subject string) Version {
	if v.Subject != "" && v.Subject != subject && !strings.HasSuffix(subject, ":"+v.Subject) && !strings.HasSuffix(v.Subject, ":"+subject) {
		v.Target = v.Subject // Some registries omit the context, and others add it.
	}
	v.Subject = subject
	return v
}

// checkOwn rejects the deletion of a version that belongs to another subject than the named one.
func (v Version) checkOwn() error {
	if v.Target == "" {
		return nil
	}
	return ops.Errorf(ops.Conflict, "%s stands for the subject %s; name that subject to delete it, or remove an alias with DELETE /config/%s",
		v.Subject, v.Target, v.Subject)
}

// Changed names the subject that a registration under subject changes, for a confirmation.
func (r *Registry) Changed(ctx context.Context, subject string) (string, error) {
	c, err := optional(get[struct{ Alias string }](ctx, r, "/config/"+segment(subject)))
	if c.Alias != "" {
		return fmt.Sprintf("%s (through %s)", c.Alias, subject), err
	}
	return subject, about(subject, err)
}

// Label names the version in messages.
func (v Version) Label() string {
	if v.Target != "" {
		return fmt.Sprintf("%s version %d (through %s)", v.Target, v.Number, v.Subject)
	}
	return fmt.Sprintf("%s version %d", v.Subject, v.Number)
}

func subjectPath(subject string) string { return "/subjects/" + segment(subject) }

func versionPath(subject string, number int) string {
	if number == Latest {
		return subjectPath(subject) + "/versions/latest"
	}
	return subjectPath(subject) + "/versions/" + strconv.Itoa(number)
}

// Subjects returns the sorted subjects of all contexts, optionally with the soft-deleted ones.
func (r *Registry) Subjects(ctx context.Context, deleted bool) ([]string, error) {
	path := fmt.Sprint("/subjects?deleted=", deleted)
	all, err := get[[]string](ctx, r, path)
	if err != nil {
		return nil, err
	}
	contexts, err := get[[]string](ctx, r, "/contexts")
	if err != nil && !unsupported(err) {
		return nil, err
	}
	for _, name := range slices.DeleteFunc(contexts, func(name string) bool { return name == "." }) {
		more, err := get[[]string](ctx, r, path+"&subjectPrefix="+url.QueryEscape(":"+name+":"))
		if err != nil {
			return nil, err
		}
		all = append(all, more...)
	}
	slices.Sort(all)
	return slices.Compact(all), nil
}

// HasSubject reports whether a subject has versions in any context, even soft-deleted ones. The registry follows an alias,
// a view and a dead-letter topic.
func (r *Registry) HasSubject(ctx context.Context, subject string) (bool, error) {
	if numbers, err := optional(r.Numbers(ctx, subject, true)); len(numbers) > 0 || err != nil {
		return err == nil, err
	}
	others, err := get[[]string](ctx, r, "/subjects?deleted=true&subjectPrefix="+url.QueryEscape(":*:"+subject))
	return slices.ContainsFunc(others, func(other string) bool { return other == contextOf(other)+subject }), err
}

// Numbers returns the ascending version numbers of a subject, optionally with the soft-deleted ones.
func (r *Registry) Numbers(ctx context.Context, subject string, deleted bool) ([]int, error) {
	numbers, err := get[[]int](ctx, r, fmt.Sprint(subjectPath(subject), "/versions?deleted=", deleted))
	slices.Sort(numbers)
	return numbers, about(subject, err)
}

// Version returns a version of a subject. A soft-deleted version is found by its number, but is never the latest.
func (r *Registry) Version(ctx context.Context, subject string, number int) (Version, error) {
	v, err := get[Version](ctx, r, fmt.Sprint(versionPath(subject, number), "?deleted=", number != Latest))
	return v.under(subject), about(subject, err)
}

// Versions returns the versions of a subject in ascending order, optionally with the soft-deleted ones.
func (r *Registry) Versions(ctx context.Context, subject string, deleted bool) ([]Version, error) {
	numbers, err := r.Numbers(ctx, subject, deleted)
	live := numbers
	if deleted && err == nil {
		live, err = optional(r.Numbers(ctx, subject, false))
	}
	if err != nil {
		return nil, err
	}
	versions, err := roundtrip.Map(ctx, numbers, func(ctx context.Context, number int) (Version, error) { return r.Version(ctx, subject, number) })
	if err != nil {
		return nil, err
	}
	for i, number := range numbers {
		_, isLive := slices.BinarySearch(live, number)
		versions[i].Deleted = !isLive
	}
	return versions, nil
}

// ByID returns the schema that has an id in the default context.
func (r *Registry) ByID(ctx context.Context, id int) (Version, error) {
	v, err := get[Version](ctx, r, "/schemas/ids/"+strconv.Itoa(id))
	if v.ID = id; err != nil {
		return v, fmt.Errorf("schema id %d: %w", id, err)
	}
	return v, nil
}

// Register adds a schema to a subject, or returns the version that already has it.
func (r *Registry) Register(ctx context.Context, subject string, s Schema, normalize bool) (Version, error) {
	if err := r.CheckName(ctx, subject); err != nil {
		return Version{}, err
	}

	query := fmt.Sprint("?normalize=", normalize)
	v, err := call[Version](ctx, r, http.MethodPost, subjectPath(subject)+"/versions"+query, s)
	if err == nil && v.Number == 0 { // the response may hold the id alone
		v, err = call[Version](ctx, r, http.MethodPost, subjectPath(subject)+query, s)
	}
	return v.under(subject), about(subject, err)
}

// Check returns the reasons why Register would reject a schema as incompatible.
func (r *Registry) Check(ctx context.Context, subject string, s Schema, normalize bool) ([]string, error) {
	if err := r.CheckName(ctx, subject); err != nil {
		return nil, err
	}

	path := fmt.Sprint("/compatibility", subjectPath(subject), "/versions?verbose=true&normalize=", normalize)
	result, err := call[sr.CheckCompatibilityResult](ctx, r, http.MethodPost, path, s)
	switch {
	case err != nil || result.Is:
		return nil, about(subject, err)
	case len(result.Messages) == 0:
		return []string{"the registry gives no reason"}, nil
	}
	return result.Messages, nil
}

// Delete deletes a version, or the whole subject if number is 0. A permanent delete includes the soft delete that must
// precede it.
func (r *Registry) Delete(ctx context.Context, subject string, number int, permanent bool) error {
	path := subjectPath(subject)
	if number != 0 {
		path = versionPath(subject, number)
	}
	_, err := call[json.RawMessage](ctx, r, http.MethodDelete, path, nil)
	if permanent {
		if _, err = optional(0, err); err == nil { // "not found" also means already soft-deleted
			_, err = call[json.RawMessage](ctx, r, http.MethodDelete, path+"?permanent=true", nil)
		}
	}
	return about(subject, err)
}

// checkUnreferenced fails if another schema refers to one of the versions, which Delete would then reject.
func (r *Registry) checkUnreferenced(ctx context.Context, versions []Version) error {
	for _, v := range versions {
		ids, _ := get[[]int](ctx, r, versionPath(v.Subject, v.Number)+"/referencedby") // Delete has the last word.
		for _, id := range ids {
			if !slices.ContainsFunc(versions, func(own Version) bool { return own.ID == id }) {
				return ops.Errorf(ops.Conflict, "%s cannot be deleted, because the schema with ID %d refers to it", v.Label(), id)
			}
		}
	}
	return nil
}

// Compatibility returns the level that applies to a subject.
func (r *Registry) Compatibility(ctx context.Context, subject string) (string, error) {
	c, err := get[struct{ CompatibilityLevel string }](ctx, r, "/config/"+segment(subject)+"?defaultToGlobal=true")
	return c.CompatibilityLevel, about(subject, err)
}

// SetCompatibility sets the level of a subject.
func (r *Registry) SetCompatibility(ctx context.Context, subject, level string) error {
	_, err := call[json.RawMessage](ctx, r, http.MethodPut, "/config/"+segment(subject), map[string]string{"compatibility": level})
	return about(subject, err)
}

// SetValidation sets validateNewSchemas for a subject.
func (r *Registry) SetValidation(ctx context.Context, subject string, on bool) error {
	_, err := call[json.RawMessage](ctx, r, http.MethodPut, "/config/"+segment(subject), map[string]bool{"validateNewSchemas": on})
	return about(subject, err)
}

// Newest returns the latest version of each subject. With deleted, it adds the last version of each soft-deleted subject.
func (r *Registry) Newest(ctx context.Context, deleted bool) (newest []Version, err error) {
	subjects, err := r.Subjects(ctx, deleted)
	if err != nil {
		return nil, err
	}
	found, err := roundtrip.Map(ctx, subjects, func(ctx context.Context, subject string) (Version, error) {
		v, err := optional(r.Version(ctx, subject, Latest))
		if err == nil && v.Number == 0 && deleted {
			var all []Version
			if all, err = optional(r.Versions(ctx, subject, true)); len(all) > 0 {
				v = all[len(all)-1]
			}
		}
		return v, err
	})
	if err != nil {
		return nil, err
	}
	for _, v := range found {
		if v.Number != 0 { // otherwise it was deleted meanwhile
			newest = append(newest, v)
		}
	}
	return newest, nil
}
