package exec

import (
	"context"
	"os/exec"
	"slices"

	"github.com/millstream-io/millstream/cluster/connectors/messages"
	"github.com/millstream-io/millstream/cluster/internal/history"
	"github.com/millstream-io/millstream/topology/connect"
)

func keys(own ...connect.Key) []connect.Key {
	return append([]connect.Key{
		{Name: "program", Required: true, Doc: "the name of one of the node's connect.programs"},
		{Name: "settings.", Prefix: true, Doc: "passed to the program in MILLSTREAM_SETTINGS"},
		{Name: "secrets.", Prefix: true, Type: connect.Secret, Doc: "passed to the program likewise, and never displayed"},
	}, own...)
}

var (
	digestKey  = messages.DigestKey("each input line")
	topicKey   = connect.Key{Name: "topic", Required: true, Doc: "the topic for records that name none"}
	timeoutKey = connect.Key{
		Name: "timeout.ms", Type: connect.Duration, Default: "60000", Min: 1, Doc: "restart a program that does not respond for this long",
	}
)

// Source returns the plugin exec-source, which reads records from a program's output.
func Source() connect.Plugin {
	return connect.Plugin{
		Name: "exec-source", Doc: "Reads records from a program's output.", KeyConverter: "string", ValueConverter: "string",
		Keys: keys(topicKey, connect.Key{
			Name: "format", Default: "records", Choices: []string{"records", "lines"}, Doc: "lines uses each line unchanged as a value",
		}),
		Check: check, Writes: writes,
		CheckOffset: func(_ connect.Config, was, to connect.Position) error {
			return history.CheckCounted(was, to, "set the note to the position that the program should get")
		},
		Source: func(t connect.Task) connect.Source { return &source{task: t} },
	}
}

// Sink returns the plugin exec-sink, which passes records to a program.
func Sink() connect.Plugin {
	return connect.Plugin{
		Name: "exec-sink", Doc: "Passes records to a program.", Keys: keys(timeoutKey, digestKey), Check: check, Warn: warn,
		Sink: func(t connect.Task) connect.Sink { return &sink{task: t} },
	}
}

// Task returns the plugin exec-task, which passes records to a program and writes its responses to a topic.
func Task() connect.Plugin {
	return connect.Plugin{
		Name: "exec-task", Doc: "Runs a program between two topics.", Keys: keys(topicKey, timeoutKey, digestKey),
		Check: check, Writes: writes, Warn: warn,
		Validate: func(c connect.Config) []connect.Problem {
			if slices.Contains(c.List("topics"), c["topic"]) {
				return connect.Problemf("topic", "is one of the input topics, so the responses would loop forever: name another")
			}
			return nil
		},
		Sink: func(t connect.Task) connect.Sink { return &sink{task: t, topic: t.Config["topic"]} },
	}
}

func warn(given connect.Config) []connect.Problem { return messages.WarnWithoutDigest(given, "offset") }

func writes(c connect.Config) []string { return []string{c["topic"]} }

func check(_ context.Context, t connect.Task) []connect.Problem {
	p, err := t.Program(t.Config["program"])
	if err == nil && p.Dir == "" {
		_, err = exec.LookPath(p.Command[0])
	}
	if err != nil {
		return connect.Problemf("program", "%v", err)
	}
	return nil
}
