package alerts

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"
)

// causes has, for each alert and severity, series that raise it. Each is a name, optional labels and promtool's values.
var causes = map[string][]string{
	"SluiceNoController critical":           {"sluice_build_info{} 1x90"},
	"SluiceSeveralControllers critical":     {"sluice_build_info{} 1x90", "kafka_controller_kafkacontroller_activecontrollercount{} 2x90"},
	"SluiceNoTargets critical":              {"sluice_build_info{} 1x60 stale"},
	"SluiceOfflinePartitions critical":      withController("kafka_controller_kafkacontroller_offlinepartitionscount{} 1x90"),
	"SluiceUnderMinISR critical":            withController("kafka_server_replicamanager_underminisrpartitioncount{} 1x90"),
	"SluiceBrokerDown critical":             {"sluice_build_info{} 1 stale", "up{} 1 0x90"},
	"SluiceBrokerFenced critical":           {`sluice_peer_up{node="2"} 0x90`, "kafka_controller_kafkacontroller_fencedbrokercount{} 1x90"},
	"SluiceDiskFull critical":               {"sluice_data_directory_low{} 1x90"},
	"SluiceDiskFilling warning":             {"sluice_volume_headroom_bytes{} 200-2x90", "sluice_volume_size_bytes{} 1000x90"},
	"SluiceOfflineReplicas warning":         withController("kafka_server_replicamanager_offlinereplicacount{} 1x90"),
	"SluicePeerUnreachable warning":         {`sluice_peer_up{node="2"} 0x90`},
	"SluiceUnderReplicated warning":         withController("kafka_server_replicamanager_underreplicatedpartitions{} 1x90"),
	"SluiceFileDescriptors warning":         withController("process_open_fds{} 9x90", "process_max_fds{} 10x90"),
	"SluiceCertificateExpiring warning":     {"sluice_tls_certificate_expiry_timestamp_seconds{} 86400x90"},
	"SluiceCertificateReloadFailed warning": {"sluice_tls_reload_failed{} 1x90"},
	"SluiceConsumerLag warning":             withController("kafka_consumergroup_lag_seconds{} 1000x90", "kafka_consumergroup_current_offset_sum{} 1x90"),
	"SluicePreparedTransaction warning":     {"sluice_transactions_prepared_oldest_seconds{} 400x90"},
	"SluiceQueueSaturated warning":          {"sluice_share_saturated{} 1x90"},
	"SluiceDeadLetters warning":             {"sluice_redrive_pending_dead_letters{} 1x90"},
	"SluiceMirrorFailing warning":           {"sluice_mirror_problems{} 1x90"},
	"SluiceObjectStorageUnusable critical":  {"sluice_remote_owned{} 0x90"},
	"SluiceTieredPartitionFailing critical": {"sluice_remote_partitions_failing{} 1x90"},
	"SluiceObjectsExpiring critical":        {"sluice_remote_partitions_expiring{} 1x90"},
	"SluiceUploadLag warning":               {"sluice_remote_pending_oldest_seconds{} 900x90", "sluice_remote_upload_interval_seconds{} 60x90"},
	"SluiceBackupLate warning":              {"sluice_remote_backup_age_seconds{} 900x90", "sluice_remote_upload_interval_seconds{} 60x90"},
	"SluiceRisk warning":                    {`sluice_problems{kind="no_backup",severity="warning"} 1x90`},
	"SluiceRisk info":                       {`sluice_problems{kind="settings_stale",severity="warning"} 1x90`},
	"SluiceProblem critical":                {`sluice_problems{kind="leaderless",severity="error"} 1x90`},
}

func withController(series ...string) []string {
	return append(series, "sluice_build_info{} 1x90", "kafka_controller_kafkacontroller_activecontrollercount{} 1x90")
}

// TestEveryAlertKeepsItsNamespace raises each rule in a job and a namespace of its own. The Prometheus Operator gives a
// team only the alerts that have the label of the team's namespace.
func TestEveryAlertKeepsItsNamespace(t *testing.T) {
	t.Parallel()
	rules := regexp.MustCompile(`(?s)- alert: (\w+).*?labels: \{severity: (\w+)`).FindAllStringSubmatch(read(t, rulesFile()), -1)
	if len(rules) != len(causes) {
		t.Errorf("found %d rules for %d causes", len(rules), len(causes))
	}

	var input []inputSeries
	var want []sample
	for i, rule := range rules {
		alert, severity := rule[1], rule[2]
		cause := causes[alert+" "+severity]
		if cause == nil {
			t.Errorf("add series that raise %s with severity %s to causes", alert, severity)
		}

		for _, line := range cause {
			series, values, _ := strings.Cut(line, " ")
			target := fmt.Sprintf(`{job="job%d",namespace="team%[1]d",instance="a",`, i)
			input = append(input, inputSeries{Series: strings.Replace(series, "{", target, 1), Values: values})
		}
		want = append(want, sample{Labels: fmt.Sprintf(`{alertname=%q,namespace="team%d"}`, alert, i), Value: 1})
	}

	firing := query{Expr: `count by (alertname, namespace) (ALERTS{alertstate="firing"})`, At: longerThanAnyRule.String(), Want: want}
	runRules(t, time.Minute, ruleTest{Name: "every alert", Input: input, Queries: []query{firing}})
}
