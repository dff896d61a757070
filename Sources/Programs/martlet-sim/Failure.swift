internal import MartletPlatform

typealias Failure = CommandLineTool.Failure
typealias ExitStatus = CommandLineTool.ExitStatus
