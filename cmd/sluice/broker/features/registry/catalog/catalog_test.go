package catalog

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/controller/meta"
	"github.com/sluicelog/sluice/log/schema/format"
)

func TestRefreshIsShared(t *testing.T) {
	var inFlight []func(error)
	var finished []int
	c := New(meta.Empty, func(done func(error)) { inFlight = append(inFlight, done) })
	for n := range 3 {
		c.Refresh(func(error) { finished = append(finished, n) })
	}
	if inFlight[0](nil); !slices.Equal(finished, []int{0}) || len(inFlight) != 2 {
		t.Fatalf("a refresh served callers that arrived after it began: %v, %d started", finished, len(inFlight))
	}
	if inFlight[1](nil); len(finished) != 3 || len(inFlight) != 2 {
		t.Errorf("finished %v, %d started", finished, len(inFlight))
	}
}

func TestCacheIsBounded(t *testing.T) {
	c := New(meta.Empty, func(done func(error)) { done(nil) })
	compile := func(id int32) *format.Schema {
		schema, err := c.Compile(c.Schemas(), &meta.Schema{ID: id, Text: `"int"` + strings.Repeat(" ", 200<<10)})
		if err != nil {
			t.Fatal(err)
		}
		return schema
	}
	hot, cold := compile(1), compile(2)
	for id := range int32(20) {
		if compile(3 + id); compile(1) != hot || c.bytes > maxCacheBytes {
			t.Fatalf("the cache has %d bytes, or lost a schema in use", c.bytes)
		}
	}
	if compile(2) == cold {
		t.Error("nothing was evicted")
	}
	if _, err := c.Find(t.Context(), 99, format.GUID{}); !errors.Is(err, ErrUnknown) {
		t.Error(err)
	}
}

func TestMissingReferenceIsNotCached(t *testing.T) {
	c := New(meta.Empty, nil)
	d := &meta.Schema{ID: 2, Text: `["null","F"]`, References: []meta.SchemaReference{{Name: "F", Subject: "f", Version: 1}}}
	if _, err := c.Compile(c.Schemas(), d); !errors.Is(err, ErrMissingReference) {
		t.Fatal(err)
	}
	record, err := meta.DecodeRecord(fmt.Appendf(nil, `{"type":"SCHEMA_REGISTRY_RECORD","version":0,"data":{"schemas":[{"id":1,"text":%q}],`+
		`"versions":[{"subject":"f","version":1,"id":1}]}}`, `{"type":"fixed","name":"F","size":1}`))
	if err != nil {
		t.Fatal(err)
	}
	img, err := meta.Empty().Apply(record)
	if err == nil {
		_, err = c.Compile(img.Schemas(), d)
	}
	if err != nil {
		t.Error(err)
	}
}
