package expr

// pgOverrides has the meanings in the dialect postgres of 0.2.0's functions, by their names.
var pgOverrides = map[string][]overload{}
