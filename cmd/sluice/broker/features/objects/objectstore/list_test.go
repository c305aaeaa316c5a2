package objectstore

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httptrace"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicelog/sluice/log/bucket"
)

// listFrom lists a server that has one key in each page, and fails every nth request.
func listFrom(t *testing.T, keys []string, nth int32) (listed []string, err error) {
	var requests atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if requests.Add(1)%nth == 0 {
			http.Error(w, "<Error><Code>SlowDown</Code></Error>", http.StatusServiceUnavailable)
			return
		}
		next := slices.Index(keys, cmp.Or(r.FormValue("continuation-token"), r.FormValue("start-after"))) + 1
		fmt.Fprintf(w, "<ListBucketResult><Contents><Key>%s</Key></Contents><IsTruncated>%t</IsTruncated>"+
			"<NextContinuationToken>%[1]s</NextContinuationToken></ListBucketResult>", keys[next], next < len(keys)-1)
	}))
	defer server.Close()
	err = open(t, staticAt(server.URL)...).List(t.Context(), "a/", func(item bucket.Item) error {
		listed = append(listed, "p/"+item.Key)
		return nil
	})
	return listed, err
}

func TestListSurvivesFailedPages(t *testing.T) {
	t.Parallel()
	var keys []string
	for n := range pageAttempts + 2 {
		keys = append(keys, fmt.Sprintf("p/a/%02d", n))
	}
	if listed, err := listFrom(t, keys, 2); err != nil || !slices.Equal(listed, keys) {
		t.Errorf("got %q, %v", listed, err)
	}
}

func TestListRejectsKeysOutsideThePrefix(t *testing.T) {
	for _, key := range []string{"p%2Fa%2F2", "p/b/2"} {
		if _, err := listFrom(t, []string{"p/a/1", key}, 100); !strings.Contains(fmt.Sprint(err), "outside that prefix") {
			t.Errorf("%s: got %v", key, err)
		}
	}
}

func TestListFollowsEmptyPages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const pages = 60
		l := &service{keys: &keyCache{fetch: func(context.Context) (keys, error) { return keys{bearer: "token"}, nil }}}
		attempts := 0
		must(t, l.list(t.Context(), "", func(bucket.Item) error { return nil }, func(ctx context.Context, l *listing) error {
			attempts++
			l.add(bucket.Item{Key: "first"})
			for range pages {
				time.Sleep(pageTimeout / 2)
				httptrace.ContextClientTrace(ctx).GotFirstResponseByte()
			}
			return ctx.Err()
		}))
		if attempts != 1 {
			t.Errorf("the listing took %d attempts", attempts)
		}
	})
}
