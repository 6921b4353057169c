package plugins

import (
	"github.com/millstream-io/millstream/cluster/connectors/exec"
	"github.com/millstream-io/millstream/cluster/connectors/file"
	"github.com/millstream-io/millstream/cluster/connectors/generator"
	"github.com/millstream-io/millstream/cluster/worker"
	"github.com/millstream-io/millstream/topology/connect"
)

// Heavy names the connectors and transforms that only millstream-full has.
var Heavy = []string{}

// Light are the connectors of millstream.
func Light() worker.Config {
	c := worker.Config{Elsewhere: map[string]string{}, Plugins: []connect.Plugin{
		file.Source(), file.Sink(), generator.Source(), exec.Source(), exec.Sink(), exec.Task(),
	}}
	for _, name := range Heavy {
		c.Elsewhere[name] = "millstream-full"
	}
	return c
}
