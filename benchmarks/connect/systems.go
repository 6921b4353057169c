package main

import (
	"os"
	"path/filepath"

	"github.com/millstream-io/millstream/tests/connectworker"
	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/kafkaserver"
)

// system is a broker and its connector runtime.
type system struct {
	kafka, http  string
	source, sink string           // the classes of connectors
	files        string           // the folder of the files
	prefix       string           // the prefix of file names in connector settings
	subjects     map[string][]int // the process ids of each subject
	stop         func()
}

func (c settings) startOurs(dir, files string) (*system, error) {
	data := filepath.Join(dir, "data")
	member, err := harness.Start(harness.NodeCommand(c.binary, data, "--connect-files", files, "--groups-rebalance-delay", "0s"))
	if err != nil {
		return nil, err
	}
	return &system{
		kafka: member.Kafka, http: member.HTTP, source: "file-source", sink: "file-sink", files: files,
		subjects: map[string][]int{ours: {member.Pid()}},
		stop: func() {
			member.Kill()
			_ = os.RemoveAll(data) // leftovers make the next repetition fail
		},
	}, nil
}

func startApache(dir, files string) (*system, error) {
	if _, _, err := connectworker.Installed(); err != nil {
		return nil, err
	}
	options := kafkaserver.Options{Version: "4.4.0", Fast: true, Dir: dir}
	broker, err := kafkaserver.Launch(options)
	if err != nil {
		return nil, err
	}
	w, err := connectworker.Launch(broker.Address, options)
	if err != nil {
		broker.Stop()
		return nil, err
	}
	return &system{
		kafka: broker.Address, http: w.HTTP, source: connectworker.FileSource, sink: connectworker.FileSink,
		files: files, prefix: files + string(filepath.Separator),
		subjects: map[string][]int{worker: {w.Pid()}, withBroker: {w.Pid(), broker.Pid()}},
		stop: func() {
			w.Stop()
			broker.Stop()
		},
	}, nil
}
