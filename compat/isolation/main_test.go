package isolation

import (
	"os"
	"testing"

	"github.com/sluicelog/sluice/compat/cluster"
)

func TestMain(m *testing.M) { os.Exit(cluster.Main(m)) }
