package config

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

func fileLayer(t testing.TB, name, text string) Layer {
	layer, err := ReadLayer(name, strings.NewReader(strings.ReplaceAll(text, " ", "\n")))
	if err != nil {
		t.Fatal(err)
	}
	return layer
}

func hasText(w Warning, part string) bool { return strings.Contains(w.Text, part) }

// Every value of the retention time either applies or is reported exactly once, wherever it is set.
func TestNoValueLosesSilently(t *testing.T) {
	units := map[string]int{"log.retention.ms": 3_600_000, "log.retention.minutes": 60, "log.retention.hours": 1}
	names := []string{"log.retention.ms", "log.retention.minutes", "log.retention.hours"}

	rapid.Check(t, func(t *rapid.T) {
		hours := map[string]int{} // by the start of a warning
		draw := func(place string, names []string) map[string]string {
			values := map[string]string{}
			for _, name := range names {
				if n := rapid.IntRange(0, 2).Draw(t, place+" "+name); n > 0 {
					values[name] = fmt.Sprint(n * units[name])
					hours[place+": "+name+"="+values[name]+" is overridden"] = n
				}
			}
			return values
		}

		static, warnings, err := NewStatic(Layer{Name: "file", Values: draw("file", names)}, Layer{Name: "env", Values: draw("env", names)})
		if err != nil {
			t.Fatal(err)
		}
		fromFile := NewLayers(static, nil, nil).Topic(nil).RetentionAge.Hours()

		l := NewLayers(static, draw("the dynamic cluster default", names[:1]), draw("the dynamic settings of broker 1", names[:1]))
		warnings = append(warnings, l.DynamicWarnings(1, true)...)
		applied := l.Topic(nil).RetentionAge.Hours()

		for text, n := range hours {
			count := len(slices.DeleteFunc(slices.Clone(warnings), func(w Warning) bool { return !hasText(w, text) }))
			isStatic := !strings.HasPrefix(text, "the dynamic")
			loses := float64(n) != applied || (isStatic && float64(n) != fromFile)
			if count > 1 || loses != (count == 1) {
				t.Fatalf("%v hours apply, and %q is reported %d times in %v", applied, text, count, warnings)
			}
		}
	})
}

func TestOverriddenStaticValues(t *testing.T) {
	for _, c := range []struct {
		file, env string
		want      []string
	}{
		{file: "num.partitions=1 num.partitions=2", want: []string{"file: num.partitions=1 is overridden by num.partitions=2 later on"}},
		{file: "num.partitions=1 num.partitions=01", env: "num.partitions=1"},
		{file: "log.roll.hours=1 log.roll.ms=5", want: []string{"log.roll.hours=1 is overridden by log.roll.ms=5 from file"}},
		{file: "log.dirs=a", env: "log.dir=b", want: []string{"env: log.dir is overridden by log.dirs from file"}},
		{file: "broker.id=-1", env: "node.id=3"},
		{file: "delegation.token.secret.key=old", env: "delegation.token.secret.key=new", want: []string{"key is overridden by delegation.token.secret.key from"}},
		{file: "num.io.threads=1", env: "num.io.threads=2", want: []string{"no effect"}},
		{env: "sluice.durability=strict"},
	} {
		defaults := Layer{Name: "image", Defaults: true, Values: map[string]string{"sluice.durability": "relaxed"}}
		_, got, err := NewStatic(defaults, fileLayer(t, "file", c.file), fileLayer(t, "env", c.env))
		if err != nil || !slices.EqualFunc(got, c.want, hasText) {
			t.Errorf("%+v: got %v, %v", c, got, err)
		}
	}
}

func TestDynamicWarnings(t *testing.T) {
	static, _, err := NewStatic(fileLayer(t, "file", "log.retention.hours=720"))
	if err != nil {
		t.Fatal(err)
	}
	own := map[string]string{"listener.name.other.ssl.keystore.location": "a", "num.partitons": "1"}
	l := NewLayers(static, map[string]string{"log.retention.ms": "3000"}, own)

	want := []string{
		"there is no listener OTHER",
		"(did you mean num.partitions?); to remove it, run: sluice config set broker 7 --unset num.partitons",
		"remove log.retention.hours from file; to apply it instead, run: sluice config set broker --unset log.retention.ms",
	}
	if got := l.DynamicWarnings(7, true); !slices.EqualFunc(got, want, hasText) {
		t.Errorf("at the start: %v", got)
	}
	if got := l.DynamicWarnings(7, false); !slices.EqualFunc(got, want[:1], hasText) {
		t.Errorf("after a change: %v", got)
	}
}

func TestDynamicWarningsOfListenersAreBounded(t *testing.T) {
	static, _, err := NewStatic()
	if err != nil {
		t.Fatal(err)
	}

	own := map[string]string{}
	for i := range 2 * maxUnknownNames {
		own[fmt.Sprintf("listener.name.l%d.ssl.keystore.location", i)] = "a"
	}
	if got := NewLayers(static, nil, own).DynamicWarnings(1, false); len(got) != maxUnknownNames {
		t.Errorf("%d warnings", len(got))
	}
}

func TestNearestBrokerKey(t *testing.T) {
	for name, want := range map[string]string{
		"listener.name.ssl.keystore.location":    "listener.name.ssl.ssl.keystore.location",
		"listener.name.ssl.client.auth":          "listener.name.ssl.ssl.client.auth",
		"listener.name.a.ssl.keystore.locaton":   "listener.name.a.ssl.keystore.location",
		"listener.name.a.plain.jaas.config":      "listener.name.a.plain.sasl.jaas.config",
		"retention.ms":                           "log.retention.ms",
		"my.plugin.color":                        "",
		strings.Repeat("log.retention.ms", 1000): "",
	} {
		if got := NearestBrokerKey(name); got != want {
			t.Errorf("%.60s: got %q, want %q", name, got, want)
		}
	}
}
