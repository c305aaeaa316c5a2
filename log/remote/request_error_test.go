package remote

import (
	"errors"
	"testing"
)

func TestRequestIsNamedOnce(t *testing.T) {
	for text, want := range map[string]string{
		"denied":                    "put k: denied",
		"put k: denied":             "put k: denied",
		"put k at the endpoint: no": "put k at the endpoint: no",
		"get other: denied":         "put k: get other: denied",
	} {
		cause := errors.New(text)
		if got := requestError("put", "k", cause); got.Error() != want || !errors.Is(got, cause) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
