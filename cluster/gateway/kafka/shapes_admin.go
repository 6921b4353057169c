package kafka

// The wire layouts of the admin requests.

var electLeadersShape = shape{fields: []field{
	number8.since(1), // kind of election
	structs(text(), list(number32)).orNull(),
	number32, // timeout
}}

var alterPartitionReassignmentsShape = shape{fields: []field{
	number32,         // timeout
	boolean.since(1), // the number of replicas may change
	structs(text(), structs(number32, list(number32).orNull())),
}}

var listPartitionReassignmentsShape = shape{fields: []field{
	number32, // timeout
	structs(text(), list(number32)).orNull(),
}}

var ruleFilterFields = []field{
	number8, text().orNull(), number8.since(1), // type, name, pattern
	text().orNull(), text().orNull(), // principal, host
	number8, number8, // operation, permission
}

var describeACLsShape = shape{fields: ruleFilterFields}

var createACLsShape = shape{fields: []field{
	structs(number8, text(), number8.since(1), text(), text(), number8, number8), // as in a filter
}}

var deleteACLsShape = shape{fields: []field{structs(ruleFilterFields...)}}

var describeUserCredentialsShape = shape{fields: []field{structs(text()).orNull()}}

var alterUserCredentialsShape = shape{fields: []field{
	structs(text(), number8),                                 // user, mechanism
	structs(text(), number8, number32, bytesOf(), bytesOf()), // and iterations, salt, salted password
}}

var describeClientQuotasShape = shape{fields: []field{
	structs(text(), number8, text().orNull()), // type, kind of match, name
	boolean, // strict
}}

var alterClientQuotasShape = shape{fields: []field{
	structs(
		structs(text(), text().orNull()),   // type, name
		structs(text(), number64, boolean), // key, value, remove
	),
	boolean, // validate only
}}

var describeQuorumShape = shape{fields: []field{
	structs(text(), structs(number32)),
}}

var listConfigResourcesShape = shape{fields: []field{
	list(number8).since(1),
}}

var updateFeaturesShape = shape{fields: []field{
	number32,                           // timeout
	structs(text(), number16, number8), // feature, level, upgrade type (in v0, whether it may be a downgrade)
	boolean.since(1),                   // validate only
}}

var unregisterBrokerShape = shape{fields: []field{number32}}
