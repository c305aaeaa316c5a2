package config

import (
	"math"
	"reflect"
	"slices"
	"strconv"
	"testing"
	"time"
)

// durations adds the durations of a typed view, by their paths.
func durations(path string, v reflect.Value, found map[string]time.Duration) {
	if v.Type() == reflect.TypeFor[time.Duration]() {
		found[path] = time.Duration(v.Int())
	}
	if v = reflect.Indirect(v); v.Kind() == reflect.Struct {
		for field, value := range v.Fields() {
			durations(path+"."+field.Name, value, found)
		}
	}
}

// TestLargerSettingsShortenNothing doubles each numeric setting, alone, up to its largest value.
func TestLargerSettingsShortenNothing(t *testing.T) {
	static, _, err := NewStatic()
	if err != nil {
		t.Fatal(err)
	}

	for _, key := range slices.Concat(brokerKeys, topicKeys, groupKeys) {
		if key.Inert || (key.Type != Int && key.Type != Long) {
			continue
		}

		var previous map[string]time.Duration
		for shift := 43; shift >= 0; shift-- {
			value, err := key.Parse(strconv.FormatInt(math.MaxInt64>>shift, 10))
			if err != nil {
				continue
			}

			values := map[string]string{key.Name: value}
			layers := NewLayers(static, nil, values)
			current := make(map[string]time.Duration)
			durations("broker", reflect.ValueOf(newBroker(layers)), current)
			durations("topic", reflect.ValueOf(layers.Topic(values)), current)
			durations("group", reflect.ValueOf(layers.Group(values)), current)

			for path, before := range previous {
				unlimited := path == "topic.FlushInterval" && current[path] == 0
				if current[path] < before && !unlimited {
					t.Errorf("%s=%s lowers %s from %v to %v", key.Name, value, path, before, current[path])
				}
			}
			previous = current
		}
	}
}
