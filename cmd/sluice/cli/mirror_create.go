package cli

import (
	"cmp"
	"context"
	"net"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/sluicelog/sluice/cmd/sluice/broker/access/authn"
	"github.com/sluicelog/sluice/cmd/sluice/broker/access/keystore"
	"github.com/sluicelog/sluice/controller/config"
	"github.com/sluicelog/sluice/kafkaproto/mirrors"
)

func (e *env) mirrorCreateCommand() *cobra.Command {
	return e.withMirrorSettings(mirrors.Create, &cobra.Command{
		Use:   "create NAME --from HOST:PORT",
		Short: "Start copying topics and group offsets from another cluster",
		Long: `The brokers fetch from the source, so they must be able to reach it. Mirrored topics are read-only until the
mirror is promoted. This command reads --source-config and the files that it names; the brokers store the credentials.`,
		Example: `  sluice mirror create old --from kafka-1:9092
  sluice mirror create old --from kafka-1:9092 --topics 'orders|billing\..*' --throttle 50MB
  sluice mirror create old --from kafka-1:9093 --source-config kafka.properties --acls`,
	})
}

func (e *env) mirrorAlterCommand() *cobra.Command {
	return e.withMirrorSettings(mirrors.Alter, &cobra.Command{
		Use:   "alter NAME",
		Short: "Change the throttle, topics or credentials of a mirror",
		Long: `--from and --source-config together replace all connection settings. Topics that are already mirrored stay in
the mirror. Any change other than --throttle makes you the mirror's owner.`,
		Example: `  sluice mirror alter old --throttle 0
  sluice mirror alter old --topics 'orders|payments'
  sluice mirror alter old --from kafka-1:9093 --source-config rotated.properties`,
	})
}

func (e *env) withMirrorSettings(action mirrors.Action, cmd *cobra.Command) *cobra.Command {
	f, req := cmd.Flags(), &mirrors.Request{Action: action}
	from := f.StringSlice("from", nil, "brokers of the source, as host:port")
	file := f.String("source-config", "", "client properties file with the TLS and SASL settings for the source")
	topics := f.String("topics", "", "regular expression that matches whole topic names; all topics by default")
	throttle := f.Int64("throttle", 0, "bytes per second that each broker may fetch; 0 is unlimited")
	acceptRate(f.Lookup("throttle"))
	acls := f.Bool("acls", false, "also copy the ACLs of the topics, groups and transactional ids")
	groups := f.Bool("groups", true, "copy the positions and settings of groups")
	cmd.PreRunE = func(*cobra.Command, []string) (err error) {
		if f.Changed("topics") {
			req.Topics = topics
		}
		if f.Changed("throttle") {
			req.Throttle = throttle
		}
		if f.Changed("acls") {
			req.ACLs = acls
		}
		if f.Changed("groups") {
			req.Groups = groups
		}
		if action == mirrors.Create || f.Changed("from") || f.Changed("source-config") {
			req.Source, err = e.resolveMirrorSource(*from, *file)
		} else if req.Topics == nil && req.Throttle == nil && req.ACLs == nil && req.Groups == nil {
			err = usagef("nothing to change: set --throttle, --topics, --acls, --groups, --from or --source-config")
		}
		return err
	}
	return e.onMirror(cmd, func(c *client, name string) error {
		if err := e.checkSourceSecrets(c, req.Source); err != nil {
			return err
		}

		req.Name = name
		status, err := e.mirrorRequest(c, req)
		if err == nil {
			e.say("mirror %s is %s with %s", name, status.State, count(int64(status.PartitionCount), "partition"))
			status.Gaps = slices.DeleteFunc(status.Gaps, func(g mirrors.Gap) bool { return g.Waiting })
			writeMirrorNotes(e.stderr, status)
		}
		return err
	})
}

// checkSourceSecrets keeps the source's credentials off a network without TLS, unless the user has named that protocol.
func (e *env) checkSourceSecrets(c *client, source *mirrors.Source) error {
	hasKey := source != nil && source.TLS != nil && source.TLS.Key != ""
	hasLogin := source != nil && source.SASL != nil
	if (!hasKey && !hasLogin) || c.dialer.tls != nil {
		return nil
	}
	props, err := e.clientProperties()
	if err != nil || props.namesProtocol {
		return err
	}

	return e.timed(func(ctx context.Context) error {
		cluster, err := c.adm.BrokerMetadata(ctx) // All brokers store the credentials.
		addrs := slices.Clone(c.dialer.seeds)
		for _, b := range cluster.Brokers {
			addrs = append(addrs, net.JoinHostPort(b.Host, "0"))
		}

		if err == nil && slices.ContainsFunc(addrs, func(addr string) bool { return !config.Local(addr) }) {
			return usagef("the connection to this cluster does not use TLS, so the credentials in --source-config are not sent; "+
				"use a TLS listener, or to send them in clear text, add: -X security.protocol=%s", props.protocol())
		}
		return err
	})
}

// resolveMirrorSource turns a client properties file into values. It ignores the login flags and variables, which
// belong to the local cluster.
func (e *env) resolveMirrorSource(from []string, file string) (source *mirrors.Source, err error) {
	props := properties{name: file}
	if file != "" {
		if props.values, err = readClientFile(file); err == nil {
			props.values, err = config.ResolveProviders(props.values)
		}
		if err != nil {
			return nil, usagef("--source-config: %w", err)
		}
	}
	if len(from) == 0 {
		from = props.list("bootstrap.servers")
	}
	if len(from) == 0 {
		return nil, usagef("no source: set --from HOST:PORT, or bootstrap.servers in --source-config")
	}
	if err := props.checkProtocol(); err != nil {
		return nil, err
	}
	source = &mirrors.Source{Brokers: quoteAll(from, strings.TrimSpace)}
	if props.usesTLS() {
		inline, err := keystore.InlineClient(props.values)
		if err != nil {
			return nil, usagef("%s: %w", file, err)
		}
		source.TLS = new(mirrors.TLS(inline))
	}
	if props.usesSASL() {
		source.SASL, err = e.mirrorLogin(props)
	}
	return source, err
}

func (e *env) mirrorLogin(props properties) (*mirrors.SASL, error) {
	var entry authn.JAASEntry
	if text := props.get("sasl.jaas.config", ""); text != "" {
		var err error
		if entry, err = authn.ParseJAASEntry(text); err != nil {
			return nil, usagef("%s: %w", props.name, err)
		}
	}
	jaas := entry.Options
	login := &mirrors.SASL{Mechanism: strings.ToUpper(props.get("sasl.mechanism", props.get("sasl.mechanisms", "")))}
	if isKerberos(login.Mechanism) || impliesKerberos(props, entry) {
		return e.kerberosMirrorLogin(props, jaas)
	}
	switch login.Mechanism {
	case "":
		return nil, usagef("%s: set sasl.mechanism", props.name)
	case authn.OAuthBearer:
		oauth := func(key, option string) string {
			return props.get("sasl.oauthbearer.client.credentials."+key, props.get("sasl.oauthbearer."+key, jaas[option]))
		}
		login.User, login.Password = oauth("client.id", "clientId"), oauth("client.secret", "clientSecret")
		login.TokenURL, login.Scope = oauth("token.endpoint.url", ""), oauth("scope", "scope")
	default:
		login.User, login.Password = props.get("sasl.username", jaas["username"]), cmp.Or(props.values["sasl.password"], jaas["password"])
		login.DelegationToken = strings.EqualFold(jaas["tokenauth"], "true")
	}
	return login, nil
}
