package wording

import "testing"

func TestNearest(t *testing.T) {
	known := []string{"topic", "produce", "consume", "group", "a"}
	for name, want := range map[string]string{
		"topci": "topic", "prodcue": "produce", "gruop": "group", "xyz": "", "d": "", "conzume": "consume",
		"frobnicate": "",
	} {
		if got := Nearest(name, known); got != want {
			t.Errorf("%q: got %q, want %q", name, got, want)
		}
	}
}
