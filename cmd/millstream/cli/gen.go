package cli

import (
	"fmt"
	"runtime/debug"
	"strings"

	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/cmd/millstream/deploy"
)

func (s *shell) genCommand() *urfave.Command {
	text := func(name, value, usage string) urfave.Flag {
		return &urfave.StringFlag{Name: name, Value: value, Usage: usage}
	}
	return &urfave.Command{
		Name: "gen", Usage: "print files to deploy and monitor nodes: systemd, Kubernetes, Compose, Prometheus, Grafana",
		Action: func(c *urfave.Context) error { return urfave.ShowSubcommandHelp(c) },
		Subcommands: []*urfave.Command{
			s.printing("systemd", "print a systemd unit for a node", func(c *urfave.Context) (string, error) {
				return deploy.Systemd(c.String("program"), c.String("config"))
			},
				text("program", deploy.DefaultProgram, "`PATH` of millstream"),
				text("config", deploy.DefaultSettings, "`PATH` of the configuration file")),
			s.printing("k8s", "print a cluster for Kubernetes: a StatefulSet and what it needs", func(c *urfave.Context) (string, error) {
				return deploy.Kubernetes{
					Cluster: deployed(c), Namespace: c.String("namespace"), Storage: c.String("storage"),
					StorageClass: c.String("storage-class"), Memory: c.String("memory"), Secret: c.String("secret"),
					Secure: c.Bool("secure"), ExternalDomain: c.String("external-domain"),
				}.Text()
			}, deployedFlags(
				text("namespace", "", "`NAME` of the namespace; default: the one that kubectl uses"),
				text("storage", "20Gi", "`SIZE` of each node's volume"),
				text("storage-class", "", "`NAME` of the storage class; default: the cluster's"),
				text("memory", "2Gi", "`SIZE` of each node's memory"),
				text("secret", "", "`NAME` of an existing Secret with the key link.secret; default: a new one is printed"),
				&urfave.BoolFlag{Name: "secure", DisableDefaultText: true,
					Usage: "require TLS and authentication; the Secret has the files of secure init"},
				text("external-domain", "", "give each pod a load balancer for Kafka clients, under the pod's name in `DOMAIN`; needs --secure"))...),
			s.printing("compose", "print a cluster for Docker Compose", func(c *urfave.Context) (string, error) {
				return deploy.Compose{Cluster: deployed(c), KafkaClients: c.String("kafka-clients")}.Text()
			}, deployedFlags(
				text("kafka-clients", deploy.OnHost, "`WHERE` Kafka clients run: "+deploy.OnHost+" or "+deploy.InContainers))...),
			s.printing("prometheus-rules", "print alerts for Prometheus", func(*urfave.Context) (string, error) {
				return deploy.PrometheusRules(), nil
			}),
			s.printing("grafana", "print a dashboard for Grafana", func(*urfave.Context) (string, error) { return deploy.Grafana() }),
		},
	}
}

// printing returns a command that prints one file, or a usage error if its flags are invalid.
func (s *shell) printing(name, does string, file func(*urfave.Context) (string, error), flags ...urfave.Flag) *urfave.Command {
	return &urfave.Command{Name: name, Usage: does, Flags: flags, Action: func(c *urfave.Context) error {
		if err := noArguments(c); err != nil {
			return err
		}
		text, err := file(c)
		if err != nil {
			return usage("the options are invalid").because("%s", strings.ReplaceAll(err.Error(), "\n", "; ")).
				hint("millstream gen %s --help", name)
		}
		_, err = fmt.Fprint(s.Stdout, text)
		return err
	}}
}

// deployedFlags returns the flags that all generated clusters share, followed by more.
func deployedFlags(more ...urfave.Flag) []urfave.Flag {
	return append([]urfave.Flag{
		&urfave.IntFlag{Name: "nodes", Aliases: []string{"members"}, Value: 3, Usage: "`N` nodes: 1, or 3 and more"},
		&urfave.StringFlag{Name: "name", Value: "millstream", Usage: "`NAME` of the cluster, after which its parts are named"},
		&urfave.StringFlag{Name: "image", Usage: "`NAME` of the container image; default: millstream, with this version as its tag"},
	}, more...)
}

func deployed(c *urfave.Context) deploy.Cluster {
	image := c.String("image")
	if !c.IsSet("image") {
		info, _ := debug.ReadBuildInfo()
		version, _, _ := strings.Cut(versionOf(info), " ")
		image = "millstream:" + version
	}
	return deploy.Cluster{Name: c.String("name"), Image: image, Members: c.Int("nodes")}
}
