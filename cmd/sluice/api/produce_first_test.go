package api

import "testing"

func TestSurvivesRejection(t *testing.T) {
	cases := map[string]struct {
		software string
		version  int16
		want     bool
	}{
		"Java 4":               {software: "apache-kafka-java", version: 13, want: true},
		"Java 0.11":            {version: 3, want: true},
		"aiokafka and KafkaJS": {version: 7},
		"librdkafka":           {software: "confluent-kafka-python", version: 10},
	}

	for name, c := range cases {
		if got := survivesRejection(c.software, c.version); got != c.want {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}
