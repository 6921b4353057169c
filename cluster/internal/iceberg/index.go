package iceberg

// IndexPrefix begins the names of the state databases that Services.OpenIndex opens. No task of an application has such a name.
const IndexPrefix = "iceberg-index:"
