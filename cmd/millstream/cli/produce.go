package cli

import (
	"context"
	"errors"

	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/proto/record"
)

func (s *shell) produceCommand() *urfave.Command {
	return &urfave.Command{
		Name: "produce", Usage: "send lines as records", ArgsUsage: "TOPIC",
		Description: "Text is read as it is marked: UTF-8, or UTF-16 with a byte-order mark, lines ending in LF,\n" +
			"CRLF or CR. What is not marked and no UTF-8 goes byte for byte, unless --encoding names what it is.\n" +
			"A copy of a topic, byte for byte:\n" +
			"  millstream consume a --exit-at-end --output json | millstream produce b --input json",
		Flags: []urfave.Flag{
			&urfave.StringFlag{Name: "key", Aliases: []string{"k"}, Usage: "`KEY` of every record"},
			&urfave.StringSliceFlag{Name: "header", Aliases: []string{"H"},
				Usage: "header `KEY=VALUE`; may be repeated"},
			&urfave.DurationFlag{Name: "delay", DefaultText: "none", Usage: "queues deliver each record only `DURATION` after its timestamp"},
			&urfave.DurationFlag{Name: "ttl", DefaultText: "for ever", Usage: "queues deliver each record only for `DURATION` after its timestamp"},
			&urfave.StringFlag{Name: "format", Aliases: []string{"f"}, Value: "%v",
				Usage: "`FORMAT` of a line: '%k\\t%v'"},
			&urfave.StringFlag{Name: "input", Value: inputLines,
				Usage: "`FORM` of the input: lines; json, as consume prints it; binary, all of it is one record"},
			&urfave.StringFlag{Name: "encoding",
				Usage: "`ENCODING` of lines without a mark: latin1, utf-16le, …; none takes every byte as it is"},
			&urfave.BoolFlag{Name: "null",
				Usage: "read nothing, send one record with a null value: it deletes its --key"},
			&urfave.BoolFlag{Name: "empty-as-null", Aliases: []string{"Z"}, Usage: "send empty values as null"},
			&urfave.StringFlag{Name: "file", Usage: "read from `FILE` instead of standard input, -"},
			&urfave.Float64Flag{Name: "rate", DefaultText: "no bound", Usage: "at most `N` records a second"},
			&urfave.IntFlag{Name: "partition", DefaultText: "by key, or else in turns", Usage: "to partition `P`"},
			&urfave.BoolFlag{Name: "keep-partition",
				Usage: "with --input json: to the partition that each record names"},
			&urfave.StringFlag{Name: "acks", Value: "all",
				Usage: "wait for `WHOM`: 0 nobody, 1 the leader, all"},
			&urfave.StringFlag{Name: "compression", Value: "none",
				Usage: "`CODEC`: none, gzip, snappy, lz4 or zstd"},
			addrFlag(), timeoutFlag(),
		},
		Action: s.produce,
	}
}

func (s *shell) produce(c *urfave.Context) error {
	topic, err := oneArgument(c, "TOPIC")
	if err != nil {
		return err
	}
	p, err := newSending(c, topic)
	if err != nil {
		return err
	}
	opts, err := produceOptions(c)
	if err != nil {
		return err
	}
	in, err := s.openInput(c, p.form)
	if err != nil {
		return err
	}
	defer in.close()
	cl, err := s.connect(c.Context, c, opts...)
	if err != nil {
		return err
	}
	defer cl.Close()
	if in.in == s.Stdin && isTerminal(s.Stdin) {
		s.notef("every line is a record; Ctrl-D ends")
	}
	readErr := p.sendAll(c.Context, cl, in)
	flushErr := cl.Flush(context.WithoutCancel(c.Context)) // bounded by --timeout of each record
	in.meter.end()
	if err := p.outcome(c.Context, cl); err != nil {
		return err
	}
	if isTerminal(s.Stderr) && (readErr == nil || c.Err() != nil) {
		s.notef("sent %s to %s", count(p.sent, "record"), topic)
	}
	return errors.Join(p.told(readErr), flushErr)
}

// produceOptions turns the options of produce into those of the client.
func produceOptions(c *urfave.Context) ([]client.Option, error) {
	acks, ok := map[string]client.Acks{
		"all": client.AcksAll, "-1": client.AcksAll, "1": client.AcksLeader, "0": client.AcksNone,
	}[c.String("acks")]
	if !ok {
		return nil, usage("--acks %q is unknown", c.String("acks")).hint("0, 1 or all")
	}
	codec, err := record.ParseCodec(c.String("compression"))
	if err != nil {
		return nil, usage("--compression %q is unknown", c.String("compression")).hint("none, gzip, snappy, lz4 or zstd")
	}
	return []client.Option{
		client.WithAcks(acks), client.WithCompression(codec), client.WithDeliveryTimeout(c.Duration("timeout")),
		client.WithCloseTimeout(c.Duration("timeout")), client.WithMaxRecordBytes(config.MaxMaxMessageBytes),
	}, nil
}
