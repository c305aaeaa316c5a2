package loggers

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
)

func TestComponentFollowsRootUnlessSet(t *testing.T) {
	var out strings.Builder
	root, levels := Wrap(slog.New(slog.NewTextHandler(&out, nil)))
	api := root.With("component", "api").WithGroup("g").With("k", 1)
	for _, step := range []struct {
		logger string
		level  *slog.Level
		want   string
	}{
		{"api", nil, "map[api:INFO root:INFO]"},
		{"api", new(slog.LevelDebug), "map[api:DEBUG root:INFO]"},
		{Root, new(slog.LevelError), "map[api:DEBUG root:ERROR]"},
		{"api", nil, "map[api:ERROR root:ERROR]"},
	} {
		levels.Set(step.logger, step.level)
		out.Reset()
		api.Debug("line")
		if got := fmt.Sprint(levels.All()); got != step.want || (out.Len() > 0) != strings.Contains(got, "DEBUG") {
			t.Errorf("levels %s, want %s; logged %q", got, step.want, &out)
		}
	}
}
