package console

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"embed"
	"errors"
	"fmt"
	"html/template"
	"io"
	"mime"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicelog/sluice/cmd/sluice/ops"
	"github.com/sluicelog/sluice/kafkaproto/memory"
)

const flashCookie = "sluice_flash"

//go:embed assets templates
var files embed.FS

func (c *Console) parseTemplates() *template.Template {
	funcs := template.FuncMap{"visible": visible, "kind": block.kind, "url": c.url}
	return template.Must(template.New("").Funcs(funcs).ParseFS(files, "templates/*"))
}

// url adds the base path to a local URL.
func (c *Console) url(target string) string {
	if strings.HasPrefix(target, "/") {
		return c.o.BasePath + target
	}
	return target
}

// frame is a page with the navigation around it.
type frame struct {
	*page
	Sections                      []section
	Section, URL, Help            string
	User, DisplayName             string
	Version, Flash                string
	Groups                        []string
	ReadOnly, CanLogIn, CanLogOut bool
}

// response is written after the handler has returned, so that a slow browser does not hold a Kafka client.
type response struct {
	status int
	body   []byte
	// stream, if set, writes the body. It keeps about retained bytes in memory.
	stream   func(io.Writer) error
	retained int
}

// renderPage sets the response, unless the handler has.
func (r *request) renderPage(p *page, err error) {
	if r.response == nil {
		status := http.StatusOK
		if err != nil {
			status, p = ops.StatusOf(err), errorPage(p, err)
		}
		render(r, status, "page", r.frame(p))
	}
}

func (r *request) respond(p *page, err error) {
	r.renderPage(p, err)
	r.http.Form, r.http.PostForm, r.client = nil, nil, nil
	memory.HoldFrom(r.ctx).Set(cap(r.response.body) + r.response.retained)
	// The server has no write timeout. An error means that the browser is gone.
	_ = http.NewResponseController(r.w).SetWriteDeadline(time.Now().Add(time.Minute))
	r.w.WriteHeader(r.response.status)
	if r.response.stream != nil {
		_ = r.response.stream(r.w)
		return
	}
	_, _ = r.w.Write(r.response.body)
}

func (r *request) frame(p *page) *frame {
	o := &r.console.o
	first, _, _ := strings.Cut(r.http.URL.Path[1:], "/")
	f := &frame{
		page: p, Section: "/" + strings.TrimSuffix(first, "-new"), URL: r.with(), User: r.user.Principal.String(), Version: o.Version,
		ReadOnly: o.ReadOnly, CanLogIn: o.hasLogin(), CanLogOut: r.loggedIn, Groups: r.user.Principal.Groups().Names(),
		DisplayName: r.user.DisplayName,
	}
	if f.User != "" {
		f.Sections, f.Help = navigation(f.Section)
	}
	if flash := r.cookie(flashCookie); flash != "" && !r.background() {
		f.Flash = flash
		r.setCookie(flashCookie, "")
	}
	return f
}

func render[T *frame | *recordList](r *request, status int, name string, data T) {
	body := pageBuffer{hold: memory.HoldFrom(r.ctx)}
	if err := r.console.templates().ExecuteTemplate(&body, name, data); errors.Is(err, memory.ErrFull) {
		r.response = &response{status: http.StatusServiceUnavailable, body: []byte(err.Error())}
		return
	} else if err != nil {
		r.console.o.Logger.Error("failed to render a console page; the browser receives status 500; report this as a bug",
			"route", r.http.Pattern, "error", err)
		r.response = &response{status: http.StatusInternalServerError, body: []byte("The page could not be rendered. See the broker's log.\n")}
		return
	}
	r.w.Header().Set("Content-Type", "text/html; charset=utf-8")
	r.response = &response{status: status, body: body.buf.Bytes()}
}

func errorTitle(err error) string {
	if slices.Contains([]*kerr.Error{kerr.PolicyViolation, kerr.TopicDeletionDisabled, kerr.SecurityDisabled}, ops.CodeOf(err)) {
		return "Rejected" // No permission would change the outcome.
	}
	return cmp.Or(map[int]string{
		http.StatusBadRequest: "Invalid input", http.StatusForbidden: "Access denied", http.StatusNotFound: "Not found",
		http.StatusConflict: "Conflict", http.StatusServiceUnavailable: "Unavailable",
	}[ops.StatusOf(err)], "Request failed")
}

func errorText(err error) string {
	text := sentence(shorten(err.Error(), 2000))
	if code := ops.CodeOf(err); strings.HasSuffix(code.Message, "_AUTHORIZATION_FAILED") {
		return strings.Replace(text, strings.TrimSuffix(code.Description, "."), "the ACLs do not allow this for your user", 1)
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return "The cluster did not respond in time. " + text
	}
	return text
}

func errorPage(p *page, err error) *page {
	if p == nil {
		return &page{Title: errorTitle(err), Narrow: true, Blocks: []block{notice{Tone: bad, Text: errorText(err)}}}
	}
	p.Live = p.Live && ops.StatusOf(err) == http.StatusServiceUnavailable
	p.Blocks = append([]block{notice{bad, errorTitle(err) + ".", errorText(err)}}, p.Blocks...)
	return p
}

func (r *request) redirect(url string) (*page, error) {
	r.w.Header().Set("Location", r.console.url(url))
	r.response = &response{status: http.StatusSeeOther}
	return nil, nil
}

// download sends a file that the browser saves and never displays.
func (r *request) download(name string, file response) (*page, error) {
	r.w.Header().Set("Content-Type", "application/octet-stream")
	r.w.Header().Set("Content-Disposition", mime.FormatMediaType("attachment", map[string]string{"filename": name}))
	file.status, r.response = http.StatusOK, &file
	return nil, nil
}

func serveAsset(w http.ResponseWriter, r *http.Request) {
	name := r.PathValue("file")
	body, err := files.ReadFile("assets/" + name)
	if err != nil {
		http.NotFound(w, r)
		return
	}
	w.Header().Set("Cache-Control", "no-cache")
	w.Header().Set("ETag", fmt.Sprintf(`"%x"`, sha256.Sum256(body)))
	http.ServeContent(w, r, name, time.Time{}, bytes.NewReader(body))
}
