package batchtest

var globalEndings []ending

var globalStages []stage
