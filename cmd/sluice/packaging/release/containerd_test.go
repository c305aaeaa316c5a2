//go:build linux

package main

import (
	"os/exec"
	"strings"
	"testing"
)

// TestContainerdImport imports the archives into a containerd of its own, and looks them up as the kubelet and Docker do.
func TestContainerdImport(t *testing.T) {
	t.Parallel()
	c := &controlPlane{host: newHost(t), dir: t.TempDir()}
	c.env = []string{"PATH=/usr/sbin:/usr/bin:/sbin:/bin"}
	socket := c.dir + "/socket"
	write(t, c.dir+"/config.toml", `version = 2
disabled_plugins = ["io.containerd.grpc.v1.cri", "io.containerd.internal.v1.opt"]`)
	c.daemon("containerd", "--config="+c.dir+"/config.toml", "--root="+c.dir+"/root", "--state="+c.dir+"/state", "--address="+socket)
	ctr := func(args ...string) *exec.Cmd {
		return c.command(append([]string{"ctr", "--address=" + socket, "--namespace=k8s.io"}, args...)...)
	}
	eventually(t, func() error { return ctr("version").Run() })

	for _, name := range []string{"sluice", "sluice-dev"} {
		archive := artifactLike(t, name+"_*_linux_"+hostPlatform.arch+".oci.tar")
		succeed(t, ctr("images", "import", "--snapshotter=native", archive))

		parts := strings.Split(archive, "_")
		complete := "docker.io/library/" + name + ":" + parts[len(parts)-3]
		if got := succeed(t, ctr("images", "check", "--snapshotter=native", "--quiet", "name=="+complete)); got != complete {
			t.Errorf("%s is not ready to run; the images are:\n%s", complete, succeed(t, ctr("images", "list")))
		}
	}
}
