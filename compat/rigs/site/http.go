package site

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/sluicelog/sluice/compat/rigs/process"
)

// Request sends an HTTP request to a URL without a scheme, and returns the status and the body of the response.
func Request(method, url, body string) (status int, text string, err error) {
	req, err := http.NewRequest(method, "http://"+url, strings.NewReader(body))
	if err != nil {
		return 0, "", err
	}
	resp, err := process.HTTPClient(nil).Do(req)
	if err != nil {
		return 0, "", err
	}
	data, err := io.ReadAll(resp.Body)
	return resp.StatusCode, string(data), errors.Join(err, resp.Body.Close())
}

// Get returns the body of a response. Any status but 200 is an error.
func Get(address, path string) (string, error) {
	status, text, err := Request(http.MethodGet, address+path, "")
	if err == nil && status != http.StatusOK {
		err = fmt.Errorf("GET %s: status %d: %s", path, status, text)
	}
	return text, err
}

// GetAll returns the bodies that the running brokers return for a path, whatever their status.
func (s *Site) GetAll(path string) string {
	s.T.Helper()
	var all strings.Builder
	for _, b := range s.Brokers {
		if b.Running() {
			_, text, err := Request(http.MethodGet, b.HTTP()+path, "")
			s.Must(err)
			all.WriteString(text)
		}
	}
	return all.String()
}

// Responds waits until an HTTP listener returns a status and a body that contains a text.
func (s *Site) Responds(address, path string, status int, text string) {
	s.T.Helper()
	s.Eventually(func() error {
		got, body, err := Request(http.MethodGet, address+path, "")
		if err == nil && (got != status || !strings.Contains(body, text)) {
			err = fmt.Errorf("GET %s: status %d, want %d and %q: %.2000s", path, got, status, text, body)
		}
		return err
	})
}
