//go:build integration && linux

package matrix

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"path"

	"github.com/minio/minio-go/v7"

	"github.com/millstream-io/millstream/state/objectstore/s3client"
	"github.com/millstream-io/millstream/tests/servers/seaweedfs"
)

var _ = addRow(row{
	name: "s3sink", title: "S3 sinks", group: connectors,
	passesBytes: true, isExternal: true, needsStore: true,
	new: func(p *place) feature { return &s3Sink{connector: connector{p}, client: p.objects.Client(p.t)} },
	reactions: []reaction{missedInput, pausedByRestore, sinkContinues, sinkInputRecreated, {
		to: at("recreate", "restore", "recover"), says: `"FAILED".*set another topics.dir`, lasts: true,
		also:   `continues after|has never sent|was deleted and created again`,
		effect: "They fail if their folder has other records at the same offsets.", sometimes: true, fix: fixOf((*s3Sink).moveOn),
		remedy: "Set another `topics.dir` with `millstream connect create FILE --replace`. The new folder may overlap the old one.",
	}, {
		to: at("reset"), says: `no note of sending`, lasts: true, effect: "They skip what their folder has, and warn of that for an hour.",
	}},
})

// s3Sink closes its objects after seconds instead of a minute. Its result is all the folders that it has had.
type s3Sink struct {
	connector
	client  s3client.Client
	folders int
}

func (s *s3Sink) prefix() string { return path.Base(s.backupURL) + "-sink/" }

// create chooses a new folder each time.
func (s *s3Sink) create() error {
	s.folders++
	return s.createWith("s3-sink", map[string]string{
		"topics": s.name, "format": "values", "rotate.schedule.interval.ms": "3000", "topics.dir": fmt.Sprint(s.prefix(), s.folders),
		"store.url": s.store.Endpoint, "s3.bucket.name": seaweedfs.S3Bucket,
		"aws.access.key.id": seaweedfs.S3AccessKey, "aws.secret.access.key": seaweedfs.S3SecretKey,
	})
}

func (s *s3Sink) moveOn() error {
	s.replay()
	return s.create()
}

func (s *s3Sink) read(ctx context.Context) (tally, error) {
	t := tally{}
	for object := range s.client.Client.ListObjects(ctx, seaweedfs.S3Bucket, minio.ListObjectsOptions{Prefix: s.prefix(), Recursive: true}) {
		if object.Err != nil {
			return nil, object.Err
		}
		body, _, _, err := s.client.GetObject(ctx, seaweedfs.S3Bucket, object.Key, minio.GetObjectOptions{})
		if err != nil {
			return nil, err
		}
		text, err := io.ReadAll(body)
		if _ = body.Close(); err != nil {
			return nil, err
		}
		for line := range bytes.Lines(text) {
			t.addItem(bytes.TrimSpace(line))
		}
	}
	return t, nil
}
