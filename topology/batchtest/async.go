package batchtest

var asyncEndings []ending

var asyncStages []stage
