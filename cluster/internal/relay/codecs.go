package relay

import (
	"slices"
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/actors/plain"
	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/machine/group"
	"github.com/millstream-io/millstream/topology/query"
)

// Codecs returns the codecs of the messages between relays; now is the node's clock. Their numbers start at 100 and are never
// reused: 160, 161 and 167 are retired. The frequent ones among the JSON messages have a second number, in protobuf.go.
func Codecs(now func() time.Time) []actors.Codec {
	return slices.Concat([]actors.Codec{
		{Number: 100, Type: produce{}, Encode: encodeProduce(now), Decode: decodeProduce(now), Bulk: true},
		{Number: 101, Type: broker.Produced{}, Encode: encodeProduced, Decode: decodeProduced},
		{Number: 102, Type: fetch{}, Encode: encodeFetch(now), Decode: decodeFetch(now)},
		{Number: 103, Type: broker.Fetched{}, Encode: encodeFetched, Decode: decodeFetched, Bulk: true},
		{Number: 104, Type: heartbeat{}, Encode: encodeHeartbeat(now), Decode: decodeHeartbeat(now)},
		{Number: 105, Type: queryRow{}, Encode: encodeQueryRow(now), Decode: decodeQueryRow(now)},
		{Number: 106, Type: query.Got{}, Encode: encodeGot, Decode: decodeGot, Bulk: true},
		{Number: 107, Type: queryRows{}, Encode: encodeQueryRows(now), Decode: decodeQueryRows(now), Bulk: true},
		{Number: 108, Type: rowAnswers{}, Encode: encodeRows, Decode: decodeRows, Bulk: true},
		{Number: 109, Type: produceWithin{}, Encode: encodeProduceWithin(now), Decode: decodeProduceWithin(now), Bulk: true},

		plain.Message[cancelRequest](110, now),
		plain.Message[listOffsets](111, now),
		plain.Message[responses[broker.OffsetAnswer]](112, now),
		plain.Message[deleteRecords](113, now),
		plain.Message[responses[broker.DeletedRecords]](114, now),
		plain.Message[describeProducers](115, now),
		plain.Message[responses[broker.DescribedProducers]](116, now),
		plain.Message[fence](117, now),
		plain.Message[responses[broker.Fenced]](118, now),

		plain.Message[measure](122, now),
		plain.Message[responses[size]](123, now),
		plain.Message[getVersion](120, now),
		plain.Message[version](121, now),

		plain.Message[joinGroup](130, now),
		plain.Message[joined](131, now),
		plain.Message[syncGroup](132, now),
		plain.Message[group.Synced](133, now),
		plain.Message[leaveGroup](134, now),
		plain.Message[commitGroup](135, now),
		plain.Message[responses[itemError]](136, now),
		plain.Message[commit](137, now),
		plain.Message[committed](138, now),
		plain.Message[responses[broker.Committed]](139, now),
		plain.Message[describeGroups](140, now),
		plain.Message[responses[broker.DescribedGroup]](141, now),
		plain.Message[deleteGroups](142, now),
		plain.Message[deleteOffsets](143, now),
		plain.Message[listGroups](144, now),
		plain.Message[responses[broker.ListedGroup]](145, now),

		plain.Message[queryPage](162, now),
		plain.Large(plain.Message[query.Page](163, now)),
		plain.Message[describeApp](164, now),
		plain.Message[app.Description](165, now),
		plain.Message[pauseApp](166, now),
		plain.Message[app.Reset](168, now),
		plain.Message[skipRecord](169, now),
		plain.Message[app.Skip](170, now),
		plain.Message[wipeRows](171, now),
		plain.Message[reportApps](172, now),
		plain.Large(plain.Message[responses[app.Report]](173, now)),
		plain.Message[drawApp](174, now),
		plain.Message[drawing](175, now),
	}, transactionCodecs(now), streamCodecs(now), rowCodecs(now), shareCodecs(now), protobufCodecs(now), mirrorCodecs(now),
		tailCodecs(now))
}

func transactionCodecs(now func() time.Time) []actors.Codec {
	return []actors.Codec{
		plain.Message[initProducer](180, now),
		plain.Message[responses[broker.InitedProducer]](181, now),
		plain.Message[addToTransaction](182, now),
		plain.Message[endTransaction](183, now),
		plain.Message[responses[broker.EndedTransaction]](184, now),
		plain.Message[describeTransactions](185, now),
		plain.Message[listTransactions](186, now),
		plain.Large(plain.Message[responses[broker.DescribedTransaction]](187, now)),
		plain.Message[abortTransaction](188, now),
		plain.Message[mark](189, now),
	}
}
