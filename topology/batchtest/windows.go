package batchtest

var windowEndings []ending

var windowStages []stage
