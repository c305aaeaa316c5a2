package config

import (
	"strings"
	"testing"
)

func TestFurtherControllerListeners(t *testing.T) {
	base := map[string]string{
		"listeners":                      "PLAINTEXT://:9092,A://:9093,B://:9094,C://:9095",
		"controller.listener.names":      "A,b,C,A,B,ABSENT",
		"listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,A:PLAINTEXT,B:SSL,C:SASL_PLAINTEXT",
	}
	type kv = map[string]string
	cases := []struct {
		name     string
		settings kv
		want     string
		wantErr  bool
	}{
		{name: "all", want: "B SSL :9094, C SASL_PLAINTEXT :9095"},
		{name: "a broker", settings: kv{"process.roles": "broker"}},
		{name: "peers take its name", settings: kv{"sluice.peer.listener": "B://:9096"}, want: "C SASL_PLAINTEXT :9095"},
		{name: "peers take its address", settings: kv{"sluice.peer.listener": ":9095"}, want: "B SSL :9094"},
		{
			name: "no protocol", settings: kv{"listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,A:PLAINTEXT,C:SSL"},
			want: "C SSL :9095", wantErr: true,
		},
	}

	for _, c := range cases {
		static, _, err := NewStatic(Layer{Name: "file", Values: base}, Layer{Name: "override", Values: c.settings})
		if err != nil {
			t.Fatalf("%s: %v", c.name, err)
		}
		further, err := static.FurtherControllerListeners()

		var got []string
		for _, l := range further {
			got = append(got, l.Name+" "+l.Protocol+" "+l.Addr())
		}
		if strings.Join(got, ", ") != c.want || (err != nil) != c.wantErr {
			t.Errorf("%s: got %q and %v, want %q", c.name, got, err, c.want)
		}
	}
}
