package node

import (
	"fmt"

	"github.com/sluicelog/sluice/cmd/sluice/ops/decode"
	"github.com/sluicelog/sluice/cmd/sluice/web/admin"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto/network"
)

// consoleOptions returns nil if the console is disabled.
func consoleOptions(static *config.Static, n network.Network) (*admin.Console, error) {
	if static.Get("sluice.console.enable") != "true" {
		return nil, nil
	}
	decoder, err := decode.New(decode.Options{
		Dir: static.Get("sluice.console.schema.dir"), RegistryURL: static.Get("sluice.console.schema.registry.url"),
		UserInfo: static.Get("sluice.console.schema.registry.user.info"), Network: n,
	})
	if err != nil {
		return nil, fmt.Errorf("sluice.console.schema.*: %w", err)
	}
	return &admin.Console{Decoder: decoder}, nil
}
