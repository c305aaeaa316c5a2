package console

import (
	"regexp"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/compat/sluicetest"
)

// TestManual follows every link of the manual, and each section's link to it.
func TestManual(t *testing.T) {
	t.Parallel()
	brokers, _ := startSecured(t, 3)
	s := newVisitor(t, "http://"+brokers[0].HTTP())
	s.get("/docs/operate/recover").lacks("Quorum loss")
	s.logIn("admin", "secret")
	s.get("/topics").follow("Help").want(200, "Set the retention")
	s.get("/docs?q=add+broker").follow("Maintain").want(200, "Rolling restart")
	s.get("/docs?q=how+do+I+change+the+retention").want(200, "Excerpt", "keeps its records")
	s.get("/docs/bakup").want(404, `did you mean "backup"?`)
	s.get("/docs/..%2Fx.svg").want(404)
	s.post("/docs").want(405)
	s.get("/docs?q=broker+%3Cxyzzy%3E").want(200, "No page has", "Excerpt").lacks("<xyzzy>")
	s.get("/docs?q=%3Cscript%3Ealert(1)").want(200, "No matches").lacks("<script>alert")
	images := regexp.MustCompile(`<img src="([^"]*)" alt="[^"]`)
	pages := map[string]document{}
	var visit func(path string) document
	visit = func(path string) document {
		if d, ok := pages[path]; ok {
			return d
		}
		d := s.get(path).want(200)
		d.lacks(" style=")
		pages[path] = d
		for _, m := range images.FindAllStringSubmatch(d.body, -1) {
			if image := s.get(m[1]); !strings.HasPrefix(image.received.Get("Content-Type"), "image/") {
				t.Errorf("%s: the image %s has status %d", path, m[1], image.status)
			}
		}
		for _, m := range links.FindAllStringSubmatch(d.body, -1) {
			target, fragment, _ := strings.Cut(m[1], "#")
			if !strings.HasPrefix(target, "/docs") && strings.Count(target, "/") > 1 {
				continue
			}
			if body := visit(target).body; fragment != "" && !strings.Contains(body, ` id="`+fragment+`"`) {
				t.Errorf("%s: %s has no heading #%s", path, target, fragment)
			}
		}
		return d
	}
	if visit("/docs"); len(pages) < 70 {
		t.Errorf("visited %d pages", len(pages))
	}
}

func TestEmbeddedBrokerLinksToNoManual(t *testing.T) {
	t.Parallel()
	s := newVisitor(t, sluicetest.New(t).URL(1))
	s.get("/topics").want(200).lacks("/docs")
	s.get("/docs").want(404, "built without the manual")
}
