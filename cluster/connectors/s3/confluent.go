package s3

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/connectors/messages"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/data"
)

const (
	confluentClass = "io.confluent.connect.s3.S3SinkConnector"
	keyFormatClass = "format.class"
	jsonFormat     = "io.confluent.connect.s3.format.json.JsonFormat"
	bytesFormat    = "io.confluent.connect.s3.format.bytearray.ByteArrayFormat"
	// never is an interval that does not end.
	never = "876000h"
)

func foreign() []connect.Foreign {
	const (
		names      = "remove this setting: objects are named TOPIC/partition=P/TOPIC+P+OFFSET"
		encryption = "remove this setting, and set the default encryption of the bucket"
		whole      = "use connector.class=s3-sink with format=records, whose lines have key and headers"
	)
	return slices.Concat([]connect.Foreign{
		{Name: "storage.class", Only: []string{"io.confluent.connect.s3.storage.S3Storage"}, Instead: "remove this setting, and set store.url"},
		{Name: "partitioner.class", Instead: "remove this setting; for folders by time, put the time into the topic's name with TimestampRouter",
			Only: []string{"io.confluent.connect.storage.partitioner.DefaultPartitioner"}},
		{Name: "schema.compatibility", Only: []string{"none"}, Instead: "write NONE: each record keeps the fields that it has"},
		{Name: "directory.delim", Only: []string{"/"}, Instead: names},
		{Name: "file.delim", Only: []string{"+"}, Instead: names},
		{Name: "filename.offset.zero.pad.width", Only: []string{"10"}, Instead: names},
		{Name: "s3.schema.partition.affix.type", Only: []string{"none"}, Instead: names},
		{Name: "format.bytearray.extension", Only: []string{".bin"}, Instead: "remove this setting: the names end in .bin"},
		{Name: "format.bytearray.separator", Only: []string{`\n`}, Instead: "remove this setting: a line feed follows each value"},
		{Name: "json.decimal.format", Only: []string{"numeric"}, Instead: "write NUMERIC: decimals are numbers"},
		{Name: "store.kafka.keys", Only: []string{"false"}, Instead: whole},
		{Name: "store.kafka.headers", Only: []string{"false"}, Instead: whole},
		{Name: "s3.ssea.name", Instead: encryption},
		{Name: "s3.sse.", Instead: encryption},
		{Name: "s3.acl.canned", Only: []string{"private"}, Instead: "remove this setting, and give the permissions in the policy of the bucket"},
		{Name: "s3.object.tagging", Only: []string{"false"}, Instead: "remove this setting: the last offset is in the metadata of each object"},
		{Name: "s3.proxy.", Instead: "remove this setting, and name in store.url an address that the node reaches"},
		{Name: "s3.credentials.provider.", Instead: "set aws.access.key.id and aws.secret.access.key",
			Only: []string{"com.amazonaws.auth.DefaultAWSCredentialsProviderChain"}},
	}, connect.Unneeded(
		"s3.part.size", "s3.part.retries", "s3.retry.backoff.ms", "retry.backoff.ms", "shutdown.timeout.ms", "s3.wan.mode", "s3.send.digest",
		"s3.compression.level", "s3.http.send.expect.continue", "s3.path.style.access.enabled", "s3.elastic.buffer.", "schema.cache.size",
		"schemas.cache.config", "schema.generator.class", "enhanced.avro.schema.support", "connect.meta.data", "avro.codec", "parquet.codec",
		"keys.format.class", "headers.format.class", "s3.object.behavior.on.tagging.error", "tombstone.encoded.partition",
		// Only the rejected partitioners read these.
		"path.format", "partition.duration.ms", "partition.field.name", "locale", "timezone", "timestamp.extractor", "timestamp.field",
	))
}

var regionName = regexp.MustCompile(`^[a-z0-9-]+$`)

// adapt fills in the defaults of Confluent's sink.
func adapt(c connect.Config) {
	if messages.Says(c, keyFormatClass, jsonFormat) {
		messages.SetDefault(c, "value.converter", "auto") // bytes would be written in base64
	}
	if !messages.HasClass(c, confluentClass) {
		return
	}
	for _, key := range []string{"rotate.interval.ms", "rotate.schedule.interval.ms"} {
		if messages.Says(c, key, "-1") {
			delete(c, key)
		}
	}
	messages.SetDefault(c, "rotate.schedule.interval.ms", never)
	messages.SetDefault(c, "flush.bytes", "1073741824")
	messages.SetDefault(c, "behavior.on.null.values", "fail")
	messages.SetDefault(c, "s3.region", "us-west-2")
	if region := c["s3.region"]; strings.HasPrefix(region, "cn-") && regionName.MatchString(region) {
		messages.SetDefault(c, "store.url", "https://s3."+region+".amazonaws.com.cn")
	} else if regionName.MatchString(region) {
		messages.SetDefault(c, "store.url", "https://s3."+region+".amazonaws.com")
	}
}

func validateSink(c connect.Config) []connect.Problem {
	problems := validateBucket(c)
	switch class := formatClass(c); {
	case class == "" && !messages.HasClass(c, confluentClass):
	case class != jsonFormat && class != bytesFormat:
		why := "takes " + jsonFormat + " or " + bytesFormat + "; Avro and Parquet are not written"
		problems = append(problems, connect.Problem{Key: keyFormatClass, Message: why})
	case c["format"] != "records":
		problems = append(problems, connect.Problemf("format", "cannot stand beside %s: keep one of them", keyFormatClass)...)
	}
	// A Foreign does not see a value that is all white space.
	if separator := c["format.bytearray.separator"]; separator != "" && separator != "\n" && strings.TrimSpace(separator) == "" {
		problems = append(problems, connect.Problemf("format.bytearray.separator", "takes only a line feed: leave it out")...)
	}
	return problems
}

func warn(given connect.Config) (warnings []connect.Problem) {
	if !messages.HasClass(given, confluentClass) {
		return nil
	}
	if given["aws.access.key.id"] == "" {
		warnings = connect.Problemf("aws.access.key.id", "is not set, so requests are not signed: unlike Confluent's sink, this one "+
			"takes no credentials from the environment or the machine's role")
	}
	schemaless := messages.Says(given, "value.converter.schemas.enable", "false") ||
		strings.HasSuffix(given["value.converter"], "StringConverter")
	if messages.Says(given, keyFormatClass, jsonFormat) && given["json.decimal.format"] == "" && !schemaless {
		warnings = append(warnings, connect.Problemf("json.decimal.format", "is not set: decimals are written as numbers, where "+
			"Confluent's sink writes base64. Write NUMERIC to agree")...)
	}
	return warnings
}

// appendClassLine adds the line that a format.class has for a value.
func appendClassLine(dst []byte, class string, v data.Value) []byte {
	if class == jsonFormat {
		return append(data.AppendJSON(dst, messages.TimesAsNumbers(v)), '\n')
	}
	return append(append(dst, messages.Bytes(v)...), '\n')
}

// classNames gives a chain the names of Confluent's sink.
func (c *chain) classNames(dir string, way route) {
	c.folder = fmt.Sprintf("%s%s/partition=%d/", dir, namePart(way.to), way.from.Number)
	c.stem = fmt.Sprintf("%s+%d+", namePart(way.to), way.from.Number)
}

var classEnd = regexp.MustCompile(`^([0-9]{10,19})\.(json|bin)(\.gz)?$`)

func formatClass(c connect.Config) string { return strings.TrimSpace(c[keyFormatClass]) }
