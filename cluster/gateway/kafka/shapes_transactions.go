package kafka

// The wire layouts of the transaction requests.

var addPartitionsToTxnShape = shape{fields: []field{
	text(),   // transactional id
	number64, // producer id
	number16, // producer epoch
	structs(text(), list(number32)),
}}

var addOffsetsToTxnShape = shape{fields: []field{
	text(),   // transactional id
	number64, // producer id
	number16, // producer epoch
	text(),   // group
}}

var endTxnShape = shape{fields: []field{
	text(),   // transactional id
	number64, // producer id
	number16, // producer epoch
	boolean,  // commit
}}

var writeTxnMarkersShape = shape{fields: []field{
	structs(
		number64, // producer id
		number16, // producer epoch
		boolean,  // commit
		structs(text(), list(number32)),
		number32,         // coordinator epoch
		number8.since(2), // transaction version
	),
}}

var txnOffsetCommitShape = shape{fields: []field{
	text(),                   // transactional id
	text(),                   // group
	number64,                 // producer id
	number16,                 // producer epoch
	number32.since(3),        // generation
	text().since(3),          // member
	text().orNull().since(3), // instance
	structs(
		text().until(5),
		uuid.since(6),
		structs(
			number32,          // partition
			number64,          // offset
			number32.since(2), // leader epoch
			text().orNull(),   // metadata
		),
	),
}}

var describeTransactionsShape = shape{fields: []field{list(text())}}

var listTransactionsShape = shape{fields: []field{
	list(text()),             // states
	list(number64),           // producer ids
	number64.since(1),        // duration
	text().orNull().since(2), // pattern
}}
