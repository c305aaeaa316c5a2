package config

import (
	"reflect"
	"testing"
)

func TestDescribeTopicKeys(t *testing.T) {
	static, _, err := NewStatic()
	if err != nil {
		t.Fatal(err)
	}
	l, overrides := NewLayers(static, nil, nil), map[string]string{"retention.ms": "5", ViewSource: "t", "from.a.newer.release": "1"}
	for _, want := range l.DescribeTopic(overrides) {
		if got := l.DescribeTopicKeys(overrides, []string{want.Name, "absent", want.Name}); !reflect.DeepEqual(got, []Entry{want}) {
			t.Errorf("got %+v, want %+v", got, want)
		}
	}
}
