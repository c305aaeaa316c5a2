package volumes

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/moby/sys/mountinfo"

	"github.com/sluicelog/sluice/cmd/sluice/broker/host/mounts"
	"github.com/sluicelog/sluice/controller/config"
)

// In these tables, $ID stands for 64 hexadecimal digits.
const (
	onHost = `22 28 0:20 / /proc rw,nosuid,nodev,noexec,relatime shared:12 - proc proc rw
23 28 0:5 / /dev rw,nosuid,relatime shared:2 - devtmpfs udev rw,size=4046412k,mode=755
25 28 0:22 / /run rw,nosuid,nodev,noexec,relatime shared:5 - tmpfs tmpfs rw,size=812996k,mode=755
28 1 8:1 / / rw,relatime shared:1 - ext4 /dev/sda1 rw,errors=remount-ro
30 23 0:24 / /dev/shm rw,nosuid,nodev shared:4 - tmpfs tmpfs rw
40 28 8:16 / /mnt/data rw,noatime shared:20 - xfs /dev/sdb rw
`
	tmpInMemory = "41 28 0:33 / /tmp rw,nosuid,nodev shared:21 - tmpfs tmpfs rw\n"
	inUnit      = `300 250 8:1 / / ro,relatime shared:150 master:1 - ext4 /dev/sda1 rw
310 300 0:22 /systemd/inaccessible/dir /home ro,nosuid,nodev,noexec shared:160 master:5 - tmpfs tmpfs rw,mode=755
311 300 0:33 / /tmp ro,nosuid,nodev shared:161 master:21 - tmpfs tmpfs rw
312 311 0:33 /systemd-private-5d1c-sluice.service-Xq3LhT/tmp /tmp rw,nosuid,nodev shared:162 master:21 - tmpfs tmpfs rw
313 300 8:1 /var/tmp/systemd-private-5d1c-sluice.service-b0WmZk/tmp /var/tmp rw,relatime shared:163 master:1 - ext4 /dev/sda1 rw
314 300 8:1 /var/lib/sluice /var/lib/sluice rw,relatime shared:164 master:1 - ext4 /dev/sda1 rw
`
	// unitWithHostTmp is a sandbox without PrivateTmp=.
	unitWithHostTmp = `300 250 8:1 / / ro,relatime shared:150 master:1 - ext4 /dev/sda1 rw
301 300 0:22 / /run ro,nosuid,nodev shared:151 master:5 - tmpfs tmpfs rw,mode=755
302 301 0:22 /systemd/propagate/sluice.service /run/systemd/incoming ro,nosuid,nodev master:5 - tmpfs tmpfs rw,mode=755
311 300 0:33 / /tmp rw,nosuid,nodev shared:161 master:21 - tmpfs tmpfs rw
`
	ownTmp    = "312 311 0:90 / /tmp rw,nodev shared:162 - tmpfs tmpfs rw,nr_inodes=1048576\n"
	ownVarTmp = "313 300 0:90 /var-tmp /var/tmp rw,nodev shared:163 - tmpfs tmpfs rw,nr_inodes=1048576,mode=700\n"

	container = `500 400 0:60 / / rw,relatime master:200 - overlay overlay rw,lowerdir=/l/A:/l/B,upperdir=/$ID/diff,workdir=/$ID/work
501 500 0:63 / /proc rw,nosuid,nodev,noexec,relatime - proc proc rw
502 500 0:64 / /dev rw,nosuid - tmpfs tmpfs rw,size=65536k,mode=755
503 502 0:62 / /dev/mqueue rw,nosuid,nodev,noexec,relatime - mqueue mqueue rw
504 502 0:67 / /dev/shm rw,nosuid,nodev,noexec,relatime - tmpfs shm rw,size=65536k
505 500 0:66 / /sys ro,nosuid,nodev,noexec,relatime - sysfs sysfs ro
506 505 0:26 / /sys/fs/cgroup rw,nosuid,nodev,noexec,relatime - cgroup2 cgroup rw
`
	inDocker = container + `510 500 8:1 /var/lib/docker/containers/$ID/resolv.conf /etc/resolv.conf rw,relatime - ext4 /dev/sda1 rw
511 500 8:1 /var/lib/docker/containers/$ID/hostname /etc/hostname rw,relatime - ext4 /dev/sda1 rw
512 500 8:1 /var/lib/docker/containers/$ID/hosts /etc/hosts rw,relatime - ext4 /dev/sda1 rw
513 500 8:1 /srv/shop/peer /run/secrets/peer rw,relatime - ext4 /dev/sda1 rw
514 500 8:1 /srv/shop/config /etc/sluice rw,relatime - ext4 /dev/sda1 rw
`
	anonymous = "520 500 8:1 /var/lib/docker/volumes/$ID/_data /var/lib/sluice rw,relatime master:1 - ext4 /dev/sda1 rw\n"
	inPodman  = container + `510 500 0:45 /containers/overlay-containers/$ID/userdata/hosts /etc/hosts rw,nosuid,nodev - tmpfs tmpfs rw
511 500 0:45 /containers/overlay-containers/$ID/userdata/hostname /etc/hostname rw,nosuid,nodev - tmpfs tmpfs rw
512 500 0:45 /containers/overlay-containers/$ID/userdata/.containerenv /run/.containerenv rw,nosuid,nodev - tmpfs tmpfs rw
520 500 0:35 /srv/shop/.local/share/containers/storage/volumes/$ID/_data /var/lib/sluice rw,nosuid,nodev - btrfs /dev/sda3 rw
`
	inPod = container + `510 500 259:1 /var/lib/kubelet/pods/7f3a/etc-hosts /etc/hosts rw,noatime - xfs /dev/nvme0n1p1 rw
511 502 259:1 /var/lib/kubelet/pods/7f3a/containers/sluice/0c1d /dev/termination-log rw,noatime - xfs /dev/nvme0n1p1 rw
512 500 259:1 /var/lib/containerd/io.containerd.grpc.v1.cri/sandboxes/$ID/hostname /etc/hostname rw,noatime - xfs /dev/nvme0n1p1 rw
513 500 259:1 /var/lib/kubelet/pods/7f3a/volumes/kubernetes.io~configmap/config /config ro,noatime - xfs /dev/nvme0n1p1 rw
514 500 0:70 / /secrets ro,relatime - tmpfs tmpfs rw,size=1048576k
515 500 0:71 / /var/run/secrets/kubernetes.io/serviceaccount ro,relatime - tmpfs tmpfs rw,size=1048576k
516 500 259:1 /var/lib/kubelet/pods/7f3a/volumes/kubernetes.io~empty-dir/scratch /scratch rw,noatime - xfs /dev/nvme0n1p1 rw
`
)

func namedVolume(at string) string {
	return fmt.Sprintf("%d 500 8:1 /var/lib/docker/volumes/shop_data/_data %s rw,relatime - ext4 /dev/sda1 rw\n", 600+len(at), at)
}

func parseTable(t *testing.T, text string) mounts.Table {
	t.Helper()
	table, err := mountinfo.GetMountsFromReader(strings.NewReader(strings.ReplaceAll(text, "$ID", strings.Repeat("3f", 32))), nil)
	if err != nil {
		t.Fatal(err)
	}
	return table
}

func TestRisks(t *testing.T) {
	const image = "/var/lib/sluice" // the default directory
	for _, c := range []struct {
		name, table, data, wal, input string
		want                          Cause
		unused                        string
	}{
		{name: "a host's root", table: onHost, data: image},
		{name: "a host's volume", table: onHost, data: "/mnt/data/sluice"},
		{name: "a name that starts like /tmp", table: onHost, data: "/tmpdata"},
		{name: "Kafka's sample", table: onHost, data: "/tmp/kraft-combined-logs", want: Temporary},
		{name: "/var/tmp", table: onHost, data: "/var/tmp/data", want: Temporary},
		{name: "/tmp without a table", data: "/tmp/data", want: Temporary},
		{name: "macOS", data: "/private/tmp/data", want: Temporary},
		{name: "/tmp in memory", table: onHost + tmpInMemory, data: "/tmp/data", want: Memory},
		{name: "/dev/shm", table: onHost, data: "/dev/shm/data", want: Memory},
		{name: "ramfs", table: onHost + "42 28 0:40 / /ram rw - ramfs none rw\n", data: "/ram", want: Memory},
		{name: "a disk below /tmp", table: onHost + "42 28 8:32 / /tmp/kafka-logs rw - xfs /dev/sdc rw\n", data: "/tmp/kafka-logs"},
		{name: "a directory bound below /tmp", table: onHost + "42 28 8:1 /srv/a /tmp/a rw - ext4 /dev/sda1 rw\n", data: "/tmp/a"},
		{name: "/tmp bound elsewhere", table: onHost + "42 28 8:1 /tmp/a /srv/a rw - ext4 /dev/sda1 rw\n", data: "/srv/a", want: Temporary},

		{name: "the unit's directory", table: inUnit, data: image},
		{name: "the unit's /tmp", table: inUnit, data: "/tmp/kraft-combined-logs", want: PrivateTemporary},
		{name: "the unit's /var/tmp", table: inUnit, data: "/var/tmp/data", want: PrivateTemporary},
		{name: "the unit's log in /tmp", table: inUnit, data: image, wal: "/tmp/wal", want: PrivateTemporary},
		{name: "BindPaths into the unit's /tmp", table: inUnit + "315 312 8:16 / /tmp/data rw - xfs /dev/sdb rw\n", data: "/tmp/data"},
		{name: "a disconnected /tmp", table: unitWithHostTmp + ownTmp, data: "/tmp/data", want: PrivateTemporary},
		{name: "a disconnected /var/tmp", table: unitWithHostTmp + ownVarTmp, data: "/var/tmp/data", want: PrivateTemporary},
		{name: "the host's /tmp in a unit", table: unitWithHostTmp, data: "/tmp/data", want: Memory},
		{name: "a host without propagation", table: strings.ReplaceAll(unitWithHostTmp, "master:", "shared:"), data: "/tmp/data", want: Memory},
		{name: "--tmpfs /tmp", table: inDocker + "530 500 0:80 / /tmp rw - tmpfs tmpfs rw\n", data: "/tmp/data", want: Memory},

		{name: "docker run", table: inDocker + anonymous, data: image},
		{name: "a named volume", table: inDocker + namedVolume(image), data: image},
		{name: "a used volume below /tmp", table: inDocker + anonymous + namedVolume("/tmp/kafka-logs"), data: "/tmp/kafka-logs"},
		{name: "outside the volume", table: inDocker + namedVolume(image), data: "/tmp/kraft-combined-logs", want: ContainerLayer},
		{name: "--tmpfs", table: inDocker + "530 500 0:80 / /var/lib/sluice rw - tmpfs tmpfs rw\n", data: image, want: Memory},
		{name: "an unused volume", table: inDocker + anonymous + namedVolume("/data"), data: image, want: AnonymousVolume, unused: "/data"},
		{name: "an unused volume in Podman", table: inPodman + namedVolume("/data"), data: image, want: AnonymousVolume, unused: "/data"},
		{name: "podman run", table: inPodman, data: image},
		{name: "a volume for the log", table: inDocker + anonymous + namedVolume("/wal"), data: image, wal: "/wal/log"},
		{name: "a volume for certificates", table: inDocker + anonymous + namedVolume("/tls"), data: image, input: "/tls/broker.pem"},
		{name: "a spare volume beside a named one", table: inDocker + namedVolume(image) + namedVolume("/backup"), data: image},
		{
			name: "Kafka's volume beside the default", table: inDocker + namedVolume(image) + namedVolume("/tmp/kraft-combined-logs"),
			data: image, want: BesideKafkaVolume, unused: "/tmp/kraft-combined-logs",
		},
		{name: "Kafka's volume beside a chosen one", table: inDocker + namedVolume("/data") + namedVolume("/kafka"), data: "/data"},

		{name: "a pod with a claim", table: inPod + "530 500 259:2 / /var/lib/sluice rw - ext4 /dev/nvme1n1 rw\n", data: image},
		{name: "a pod without a volume", table: inPod, data: image, want: ContainerLayer},
		{name: "emptyDir", table: inPod, data: "/scratch/data", want: PodDirectory},
		{
			name: "a pod with the image's volume", data: image, want: ContainerLayer,
			table: inPod + "530 500 259:1 /var/lib/containerd/io.containerd.grpc.v1.cri/containers/$ID/volumes/$ID /var/lib/sluice rw - xfs /dev/nvme0n1p1 rw\n",
		},
	} {
		table := parseTable(t, c.table)
		l := layout{
			table: table, inContainer: table.InContainer(false),
			places: []Place{{Path: c.data}}, defaultDir: c.data == image, inputs: []string{c.input},
		}
		if c.wal != "" {
			l.places = append(l.places, Place{Path: c.wal})
		}

		var want []Risk
		if c.want != 0 {
			want = []Risk{{Place: l.places[len(l.places)-1], Cause: c.want, Unused: c.unused}}
		}
		if got := l.risks(); !slices.Equal(got, want) {
			t.Errorf("%s: got %+v, want %+v", c.name, got, want)
		}
	}
}

func TestSurveyCoversEveryPlaceThroughLinks(t *testing.T) {
	link := filepath.Join(t.TempDir(), "link")
	if err := os.Symlink("/dev/shm", link); err != nil {
		t.Fatal(err)
	}
	survey := func(more map[string]string) (settings []string) {
		static, _, err := config.NewStatic(config.Layer{Values: map[string]string{
			"sluice.wal.dir": link + "/new/wal", "sluice.remote.url": "file://" + link + "/bucket", "sluice.audit.log.file": link + "/audit.log",
		}}, config.Layer{Values: more})
		if err != nil {
			t.Fatal(err)
		}
		for _, r := range Survey(static, link+"/new/data", false) {
			if r.Cause != Memory {
				t.Errorf("got %v", r)
			}
			settings = append(settings, r.Setting)
		}
		return settings
	}

	all := []string{"log.dirs", "sluice.wal.dir", "sluice.remote.url", "sluice.audit.log.file"}
	if got := survey(nil); !slices.Equal(got, all) {
		t.Errorf("got %v", got)
	}
	for _, stream := range []string{"/dev/stdout", "/dev/null"} {
		if got := survey(map[string]string{"sluice.audit.log.file": stream}); !slices.Equal(got, all[:3]) {
			t.Errorf("with the audit log at %s: got %v", stream, got)
		}
	}
	if got := survey(map[string]string{"sluice.data.ephemeral": "true"}); len(got) > 0 {
		t.Errorf("accepted, but got %v", got)
	}
}

func TestVolumeWithTheConfigurationIsUsed(t *testing.T) {
	static, _, err := config.NewStatic()
	if err != nil {
		t.Fatal(err)
	}

	table := parseTable(t, inDocker+anonymous+namedVolume("/conf"))
	for file, want := range map[string]int{"/conf/server.properties": 0, "/elsewhere/server.properties": 1} {
		l := layout{table: table, inContainer: true, places: []Place{{Path: "/var/lib/sluice"}}, inputs: inputsOf(static, nil, []string{file})}
		if got := l.risks(); len(got) != want {
			t.Errorf("with %s: got %v", file, got)
		}
	}
}
