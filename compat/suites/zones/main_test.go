package zones

import (
	"os"
	"testing"

	"github.com/sluicelog/sluice/compat/rigs/cluster"
)

func TestMain(m *testing.M) { os.Exit(cluster.Main(m)) }
