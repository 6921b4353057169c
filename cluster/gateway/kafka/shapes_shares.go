package kafka

// The shapes of the requests of share groups.

var shareGroupHeartbeatShape = shape{fields: []field{
	text(),          // group
	text(),          // member
	number32,        // member epoch
	text().orNull(), // rack
	list(text()).orNull(),
}}

var shareGroupDescribeShape = shape{fields: []field{
	list(text()),
	boolean, // operations
}}

var acknowledgedTopics = structs(
	fixed(16), // topic id
	structs(
		number32, // partition
		structs(
			number64,  // first offset
			number64,  // last offset
			bytesOf(), // types: an array of int8, which takes no more memory than bytes
		),
	),
)

var shareFetchShape = shape{fields: []field{
	text().orNull(),  // group
	text().orNull(),  // member
	number32,         // session epoch
	number32,         // wait
	number32,         // min bytes
	number32,         // max bytes
	number32,         // max records
	number32,         // batch size
	number8.since(2), // acquire mode
	boolean.since(2), // renews
	acknowledgedTopics,
	structs(fixed(16), list(number32)), // forgotten
}}

var shareAcknowledgeShape = shape{fields: []field{
	text().orNull(),  // group
	text().orNull(),  // member
	number32,         // session epoch
	boolean.since(2), // renews
	acknowledgedTopics,
}}

var describeShareGroupOffsetsShape = shape{fields: []field{
	structs(text(), structs(text(), list(number32)).orNull()),
}}

var alterShareGroupOffsetsShape = shape{fields: []field{
	text(), // group
	structs(text(), structs(number32, number64)),
}}

var deleteShareGroupOffsetsShape = shape{fields: []field{
	text(), // group
	structs(text()),
}}
