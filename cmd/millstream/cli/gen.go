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
		Name: "gen", Usage: "print files to run and watch members with: systemd, Kubernetes, Compose, Prometheus, Grafana",
		Action: func(c *urfave.Context) error { return urfave.ShowSubcommandHelp(c) },
		Subcommands: []*urfave.Command{
			s.printing("systemd", "print the unit of a member", func(c *urfave.Context) (string, error) {
				return deploy.Systemd(c.String("program"), c.String("config"))
			},
				text("program", deploy.DefaultProgram, "`PATH` of millstream"), text("config", deploy.DefaultSettings, "`PATH` of its settings")),
			s.printing("k8s", "print a cluster for Kubernetes: a StatefulSet and what it needs", func(c *urfave.Context) (string, error) {
				return deploy.Kubernetes{
					Cluster: deployed(c), Namespace: c.String("namespace"), Storage: c.String("storage"),
					StorageClass: c.String("storage-class"), Memory: c.String("memory"), Secret: c.String("secret"),
					Secure: c.Bool("secure"), ExternalDomain: c.String("external-domain"),
				}.Text()
			}, deployedFlags(
				text("namespace", "", "`NAME` of the namespace; else the one that kubectl is told"),
				text("storage", "20Gi", "`SIZE` of each member's volume"),
				text("storage-class", "", "`NAME` of its class; else the default one"),
				text("memory", "2Gi", "`SIZE` of each member's memory"),
				text("secret", "", "`NAME` of a Secret that is there, with the key link.secret; else a new one is printed"),
				&urfave.BoolFlag{Name: "secure", Usage: "require TLS and logins; the Secret has the files of secure init", DisableDefaultText: true},
				text("external-domain", "", "give each pod a load balancer for Kafka's clients, as its name in `DOMAIN`; needs --secure"))...),
			s.printing("compose", "print a cluster for Docker Compose", func(c *urfave.Context) (string, error) {
				return deploy.Compose{Cluster: deployed(c), KafkaClients: c.String("kafka-clients")}.Text()
			}, deployedFlags(
				text("kafka-clients", deploy.OnHost, "`WHERE` Kafka's clients run: "+deploy.OnHost+" or "+deploy.InContainers))...),
			s.printing("prometheus-rules", "print alerts for Prometheus", func(*urfave.Context) (string, error) {
				return deploy.PrometheusRules(), nil
			}),
			s.printing("grafana", "print a dashboard for Grafana", func(*urfave.Context) (string, error) { return deploy.Grafana() }),
		},
	}
}

// printing is a command that prints one file, or says what is wrong with its options.
func (s *shell) printing(name, does string, file func(*urfave.Context) (string, error), flags ...urfave.Flag) *urfave.Command {
	return &urfave.Command{Name: name, Usage: does, Flags: flags, Action: func(c *urfave.Context) error {
		if err := noArguments(c); err != nil {
			return err
		}
		text, err := file(c)
		if err != nil {
			return usage("the options do not hold").because("%s", strings.ReplaceAll(err.Error(), "\n", "; ")).
				hint("millstream gen %s --help", name)
		}
		_, err = fmt.Fprint(s.Stdout, text)
		return err
	}}
}

// deployedFlags are the options of every cluster, and more.
func deployedFlags(more ...urfave.Flag) []urfave.Flag {
	return append([]urfave.Flag{
		&urfave.IntFlag{Name: "members", Value: 3, Usage: "`N` members: 1, or 3 and more"},
		&urfave.StringFlag{Name: "name", Value: "millstream", Usage: "`NAME` of the cluster, after which its parts are named"},
		&urfave.StringFlag{Name: "image", Usage: "`NAME` of the container image; else millstream, with this version as its tag"},
	}, more...)
}

func deployed(c *urfave.Context) deploy.Cluster {
	image := c.String("image")
	if !c.IsSet("image") {
		info, _ := debug.ReadBuildInfo()
		version, _, _ := strings.Cut(versionOf(info), " ")
		image = "millstream:" + version
	}
	return deploy.Cluster{Name: c.String("name"), Image: image, Members: c.Int("members")}
}
