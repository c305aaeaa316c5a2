package config

import "testing"

func TestDefaultListenerIsOpenOnlyForOtherHosts(t *testing.T) {
	const loopback, everywhere = "127.0.0.1:9092", ":9092"
	for _, c := range []struct{ key, value, want string }{
		{key: "num.partitions", value: "1", want: loopback},
		{key: "advertised.listeners", value: "auto", want: loopback},
		{key: "advertised.listeners", value: "PLAINTEXT://localhost:9092", want: loopback},
		{key: "advertised.listeners", value: "PLAINTEXT://[::1]:9092", want: "[::1]:9092"},
		{key: "advertised.listeners", value: "PLAINTEXT://broker:9092", want: everywhere},
		{key: "sluice.seeds", value: "localhost:9093,127.0.0.1:9193", want: loopback},
		{key: "sluice.seeds", value: "localhost:9093,b:9093", want: everywhere},
		{key: "controller.quorum.voters", value: "1@localhost:9093", want: loopback},
		{key: "controller.quorum.voters", value: "1@a:9093,2@b:9093", want: everywhere},
		{key: "controller.quorum.bootstrap.servers", value: "a:9093", want: everywhere},
		{key: "sluice.peer.listener", value: "localhost:9093", want: loopback},
		{key: "sluice.peer.listener", value: ":9093", want: everywhere},
		{key: "sluice.peer.advertised", value: "a:9093", want: everywhere},
		{key: "listeners", value: "PLAINTEXT://:9092", want: everywhere},
	} {
		s, _, err := NewStatic(Layer{Name: "file", Values: map[string]string{c.key: c.value}})
		if err != nil {
			t.Fatalf("%+v: %v", c, err)
		}
		if got := NewResolver(s).Broker().Listeners[0].Addr(); got != c.want {
			t.Errorf("%+v: listens on %s", c, got)
		}
	}
}

func TestDynamicListenersReplaceTheDefault(t *testing.T) {
	for _, c := range []struct {
		file     map[string]string
		dynamic  string
		accepted bool
	}{
		{dynamic: "PLAINTEXT://:9092,EXTRA://:9094", accepted: true},
		{dynamic: "PLAINTEXT://127.0.0.1:9092,EXTRA://:9094", accepted: true},
		{dynamic: "PLAINTEXT://:9095,EXTRA://:9094"},
		{file: map[string]string{"listeners": "PLAINTEXT://127.0.0.1:9092"}, dynamic: "PLAINTEXT://:9092,EXTRA://:9094"},
	} {
		static, _, err := NewStatic(Layer{Name: "file", Values: c.file})
		if err != nil {
			t.Fatal(err)
		}

		dynamic := map[string]string{"listeners": c.dynamic, protocolMapKey: "PLAINTEXT:PLAINTEXT,EXTRA:PLAINTEXT"}
		open, _, err := static.ListenersWith(dynamic, false)
		if accepted := err == nil && len(open) == 2; accepted != c.accepted {
			t.Errorf("%s over %v: %v, %v", c.dynamic, c.file, open, err)
		}
	}
}
