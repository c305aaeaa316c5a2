package tidy

import (
	"path"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/sluicelog/sluice/controller/config"
)

// TestSettingsAreUsed wants somebody to read each setting that is not told to be without effect: each key by name, where
// the typed views are made, and each field of those outside of the place that fills it in.
func TestSettingsAreUsed(t *testing.T) {
	var views, others strings.Builder // what makes the typed views, and what may use them
	for _, f := range sources(t) {
		switch {
		case f.test || strings.HasPrefix(f.folder, "compat"):
		case f.folder != "controller/config":
			others.Write(f.text)
		case !strings.HasPrefix(path.Base(f.name), "keys_"):
			views.Write(f.text)
		}
	}
	named := func(k *config.Key) bool { return strings.Contains(views.String()+others.String(), `"`+k.Name+`"`) }
	standsIn := map[string]bool{} // as a default of a topic's, or of another key
	for _, keys := range [][]config.Key{config.TopicKeys(), config.GroupKeys(), config.BrokerKeys()} {
		for i := range keys {
			for _, a := range keys[i].Aliases {
				standsIn[a.Name] = true
			}
		}
	}
	for _, k := range config.BrokerKeys() {
		if !k.Inert && !named(&k) && !standsIn[k.Name] && k.Name != config.DrainKey {
			t.Errorf("%s is read by nobody: give it an effect, or mark it inert", k.Name)
		}
	}
	used := map[string]bool{}
	for _, m := range selector.FindAllStringSubmatch(others.String(), -1) {
		used[m[1]] = true
	}
	for _, m := range topicsOwn.FindAllStringSubmatch(views.String(), -1) {
		used[m[1]] = true
	}
	var fields func(of reflect.Type)
	fields = func(of reflect.Type) {
		for i := range of.NumField() {
			f := of.Field(i)
			if !used[f.Name] {
				t.Errorf("config.%s.%s is filled in and used by nobody", of.Name(), f.Name)
			}
			if f.Type.Kind() == reflect.Struct && f.Type.PkgPath() == of.PkgPath() {
				fields(f.Type)
			}
		}
	}
	fields(reflect.TypeFor[config.Broker]())
	fields(reflect.TypeFor[config.Topic]())
}

var (
	selector  = regexp.MustCompile(`\.([A-Z]\w*)`)
	topicsOwn = regexp.MustCompile(`\bt\.([A-Z]\w*)[,) ]`) // what Topic.StoreConfig reads, in the package itself
)
