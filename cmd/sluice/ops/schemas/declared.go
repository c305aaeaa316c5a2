package schemas

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/cmd/sluice/ops/roundtrip"
	"github.com/sluicelog/sluice/log/schema/format"
)

// Levels are the compatibility levels.
var Levels = []string{"BACKWARD", "BACKWARD_TRANSITIVE", "FORWARD", "FORWARD_TRANSITIVE", "FULL", "FULL_TRANSITIVE", "NONE"}

// restoreModeTimeout bounds the request that ends an import, which is also sent after a cancellation.
// That is one request, so it need not follow the distance.
const restoreModeTimeout = 10 * time.Second

// FormatOf returns the format that has a name, or else that of a file's extension. It returns "" if there is none.
func FormatOf(name, file string) string {
	return map[string]string{
		"avro": Avro, "protobuf": Protobuf, "json": JSON, ".avsc": Avro, ".proto": Protobuf, ".json": JSON,
	}[strings.ToLower(cmp.Or(name, filepath.Ext(file)))]
}

// ParseReference parses NAME=SUBJECT[@VERSION]. The default is the latest version.
func ParseReference(text string) (sr.SchemaReference, error) {
	name, subject, _ := strings.Cut(text, "=")
	subject, version, versioned := strings.CutLast(subject, "@")
	ref := sr.SchemaReference{Name: name, Subject: subject, Version: Latest}
	valid := true
	if versioned && version != "latest" {
		n, err := strconv.ParseInt(version, 10, 32)
		ref.Version, valid = int(n), err == nil && n > 0
	}
	if !valid || ref.Name == "" || ref.Subject == "" {
		return ref, ops.Errorf(ops.Invalid, "invalid reference %.200q: must be NAME=SUBJECT[@VERSION]", text)
	}
	return ref, nil
}

// Find returns the live version of a subject that has a schema, or the zero Version.
func (r *Registry) Find(ctx context.Context, subject string, s Schema) (Version, error) {
	v, err := optional(call[Version](ctx, r, http.MethodPost, subjectPath(subject), s))
	return v, about(subject, err)
}

// OwnCompatibility returns the level that is set on a subject, or "" if it inherits one.
func (r *Registry) OwnCompatibility(ctx context.Context, subject string) (string, error) {
	c, err := optional(get[struct{ CompatibilityLevel string }](ctx, r, "/config/"+segment(subject)+"?defaultToGlobal=false"))
	return c.CompatibilityLevel, about(subject, err)
}

// CheckImport rejects a version whose id or number belongs to another schema.
func (r *Registry) CheckImport(ctx context.Context, v Version) error {
	if v.Number != 0 {
		if there, err := optional(r.Version(ctx, v.Subject, v.Number)); err != nil {
			return err
		} else if there.ID != 0 && there.ID != v.ID {
			return ops.Errorf(ops.Conflict, "%s exists and has id %d", v.Label(), there.ID)
		}
	}
	holder, err := optional(get[Version](ctx, r, fmt.Sprint("/schemas/ids/", v.ID, "?subject=", url.QueryEscape(v.Subject))))
	if err != nil || holder.Text == "" || contextOf(v.Subject) != "" { // an id of a context falls back to the default context
		return err
	}
	// If a reference is still missing, the import itself decides.
	a, errA := r.parse(ctx, holder.Schema)
	if b, errB := r.parse(ctx, v.Schema); errA == nil && errB == nil && a.Identity() != b.Identity() {
		return ops.Errorf(ops.Conflict, "id %d belongs to another schema", v.ID)
	}
	return nil
}

func (r *Registry) parse(ctx context.Context, s Schema) (*format.Schema, error) {
	d, err := r.Resolve(ctx, s)
	if err != nil {
		return nil, err
	}
	return d.Parse()
}

// Import adds a version with its id, and with its number unless that is 0. The subject's mode is the same afterwards.
func (r *Registry) Import(ctx context.Context, v Version) error {
	before, err := optional(get[struct{ Mode string }](ctx, r, "/mode/"+segment(v.Subject)+"?defaultToGlobal=false"))
	if err != nil {
		return about(v.Subject, err)
	}
	if now, err := get[struct{ Mode string }](ctx, r, "/mode/"+segment(v.Subject)+"?defaultToGlobal=true"); err != nil {
		return about(v.Subject, err)
	} else if strings.HasPrefix(now.Mode, "READONLY") {
		return ops.Errorf(ops.Conflict, "subject %q is in %s mode", v.Subject, now.Mode)
	}
	if err = r.setMode(ctx, v.Subject, importMode); ops.KindOf(err) == ops.Denied {
		return about(v.Subject, err)
	} else if err == nil {
		_, err = call[json.RawMessage](ctx, r, http.MethodPost, subjectPath(v.Subject)+"/versions", Version{Number: v.Number, ID: v.ID, Schema: v.Schema})
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), restoreModeTimeout)
	defer cancel()
	if failed := r.setMode(ctx, v.Subject, before.Mode); failed != nil {
		err = errors.Join(err, fmt.Errorf("it may stay in IMPORT mode: %w", failed))
	}
	return about(v.Subject, err)
}

// Live returns the live versions of all subjects. Each comes after its references and the subject's earlier versions.
func (r *Registry) Live(ctx context.Context) (ordered []Version, err error) {
	subjects, err := r.Subjects(ctx, false)
	if err != nil {
		return nil, err
	}
	versions, err := roundtrip.Map(ctx, subjects, func(ctx context.Context, subject string) ([]Version, error) {
		return optional(r.Versions(ctx, subject, false))
	})
	if err != nil {
		return nil, err
	}
	waiting := make(map[string][]Version)
	for i, subject := range subjects {
		waiting[subject] = versions[i]
	}
	var upTo func(subject string, number int)
	upTo = func(subject string, number int) {
		for len(waiting[subject]) > 0 && (number == Latest || waiting[subject][0].Number <= number) {
			v := waiting[subject][0]
			waiting[subject] = waiting[subject][1:]
			for _, ref := range v.References {
				if contextOf(ref.Subject) == "" && slices.Contains(subjects, contextOf(subject)+ref.Subject) {
					ref.Subject = contextOf(subject) + ref.Subject
				}
				upTo(ref.Subject, ref.Version)
			}
			ordered = append(ordered, v)
		}
	}
	for _, subject := range subjects {
		upTo(subject, Latest)
	}
	return ordered, nil
}
