package s3

import (
	"errors"
	"maps"
	"testing"
	"time"

	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/connecttest"
	"github.com/millstream-io/millstream/topology/connect/data"
)

func confluent(format, flush string) connect.Config {
	return connect.Config{"connector.class": confluentClass, keyFormatClass: format, "flush.size": flush}
}

// Goal: under Confluent's class name objects have its names and lines, end by flush.size alone, and have each record once.
// Method: two task attempts with JSON, a tombstone among their records.
func TestConfluentObjects(t *testing.T) {
	w := newWorld(t)
	batch := connecttest.Batch("t", 0, "=", "=", "gone", "=", "=")
	for i, tree := range map[int]any{0: data.Object{{Name: "at", Value: time.UnixMilli(5)}}, 1: "text", 3: int64(3), 4: int64(4)} {
		batch[i].Value = data.Value{Tree: tree}
	}
	first := w.sink(confluent(jsonFormat, "2"))
	if first.Put(batch[:4], 2); w.held(first, 24*time.Hour) != 3 {
		t.Error("the clock ends an object")
	}
	w.sink(confluent(jsonFormat, "2")).Put(batch, 2)
	w.has(`t/partition=0/t+0+0000000000.json:{"at":5}"text" t/partition=0/t+0+0000000003.json:34`)
}

// Goal: the sink continues after objects of Confluent's, finds its end where offsets outgrow their ten digits, and skips no
// record for an object that is another's.
// Method: task attempts in a folder that has an object without metadata; then another topic is routed into it.
func TestConfluentFolders(t *testing.T) {
	w := newWorld(t)
	w.put("t/partition=0/t+0+0000000007.bin", "theirs\n")
	if w.sink(confluent(bytesFormat, "1")).Write(t.Context(), connecttest.Batch("t", 7, "=a")) == nil {
		t.Error("it writes where Confluent's sink has written")
	}
	batch := connecttest.Batch("t", 9_999_999_999, "=a", "=b", "=c")
	w.sink(confluent(bytesFormat, "1")).Put(batch[:2])
	w.sink(confluent(bytesFormat, "1")).Put(batch)
	w.has("t/partition=0/t+0+0000000007.bin:theirs t/partition=0/t+0+10000000000.bin:b t/partition=0/t+0+10000000001.bin:c " +
		"t/partition=0/t+0+9999999999.bin:a")
	other := connecttest.Batch("u", 0, "=x")
	other[0].Topic = "t"
	if err := w.sink(confluent(bytesFormat, "1")).Write(t.Context(), other); !errors.Is(err, connect.ErrFatal) {
		t.Error(err)
	}
}

// Goal: a file of Confluent's sink gets its defaults, and what would give other objects is rejected or warned of.
// Method: settings alone, without a request.
func TestConfluentSettings(t *testing.T) {
	given := confluent(jsonFormat, "3")
	maps.Copy(given, connect.Config{"s3.bucket.name": "bucket", "s3.region": "eu-west-1", "rotate.interval.ms": "-1"})
	c := connecttest.Task(t, Sink(), given).Config
	if c["store.url"] != "https://s3.eu-west-1.amazonaws.com" || c["value.converter"] != "auto" || len(warn(given)) != 2 {
		t.Error(c, warn(given))
	}
	for _, class := range []string{"", "io.confluent.connect.s3.format.avro.AvroFormat"} {
		if c[keyFormatClass] = class; len(validateSink(c)) != 1 {
			t.Errorf("%q: %v", class, validateSink(c))
		}
	}
	for setting, refused := range map[[2]string]bool{
		{"partitioner.class", "io.confluent.connect.storage.partitioner.DefaultPartitioner"}: false,
		{"partitioner.class", "io.confluent.connect.storage.partitioner.DailyPartitioner"}:   true,
		{"schema.compatibility", "NONE"}: false, {"schema.compatibility", "FULL"}: true, {"s3.part.size", "5242880"}: false,
		{"s3.sse.kms.key.id", "k"}: true,
	} {
		if f := connect.FindForeign(Sink().Foreign, setting[0]); f == nil || f.Refuses(setting[1]) != refused {
			t.Errorf("%v: %v", setting, f)
		}
	}
}
