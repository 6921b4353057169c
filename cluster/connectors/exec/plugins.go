package exec

import (
	"context"
	"os/exec"
	"slices"

	"github.com/millstream-io/millstream/topology/connect"
)

func keys(own ...connect.Key) []connect.Key {
	return append([]connect.Key{
		{Name: "program", Required: true, Doc: "the name of one of the member's connect.programs"},
		{Name: "settings.", Prefix: true, Doc: "handed to the program in MILLSTREAM_SETTINGS"},
		{Name: "secrets.", Prefix: true, Type: connect.Secret, Doc: "handed to it likewise, and never shown"},
	}, own...)
}

var (
	topicKey   = connect.Key{Name: "topic", Required: true, Doc: "the topic to write, where a record names none"}
	timeoutKey = connect.Key{
		Name: "timeout.ms", Type: connect.Duration, Default: "60000", Min: 1, Doc: "a program that does not answer for so long is started again",
	}
)

// Source takes records from what a program prints.
func Source() connect.Plugin {
	return connect.Plugin{
		Name: "exec-source", Doc: "Takes records from what a program prints.", KeyConverter: "string", ValueConverter: "string",
		Keys: keys(topicKey, connect.Key{
			Name: "format", Default: "records", Choices: []string{"records", "lines"}, Doc: "lines takes each line as a value, as it is",
		}),
		Check: check, Writes: writes,
		Source: func(t connect.Task) connect.Source { return &source{task: t} },
	}
}

// Sink hands records to a program.
func Sink() connect.Plugin {
	return connect.Plugin{
		Name: "exec-sink", Doc: "Hands records to a program.", Keys: keys(timeoutKey), Check: check,
		Sink: func(t connect.Task) connect.Sink { return &sink{task: t} },
	}
}

// Task hands records to a program, and writes its answers to a topic.
func Task() connect.Plugin {
	return connect.Plugin{
		Name: "exec-task", Doc: "Runs a program between two topics.", Keys: keys(topicKey, timeoutKey), Check: check, Writes: writes,
		Validate: func(c connect.Config) []connect.Problem {
			if slices.Contains(c.List("topics"), c["topic"]) {
				return connect.Problemf("topic", "is one of those that are read, so the answers would go round for ever: name another")
			}
			return nil
		},
		Sink: func(t connect.Task) connect.Sink { return &sink{task: t, topic: t.Config["topic"]} },
	}
}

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
