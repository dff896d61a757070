// Searches the cases whose names start with one of the arguments, or all of them.
#include <algorithm>
#include <cstdio>

#include "cases.h"
#include "search.h"

namespace {

bool isChosenBy(const model::Case& candidate, const std::string& prefix) {
    return candidate.name.rfind(prefix, 0) == 0;
}

bool passes(const model::Case& chosen, bool showsTrace) {
    const model::Result result = model::search(chosen.scenario);
    const bool isExpected =
        chosen.expectsViolation ? result.isViolated : !result.isViolated && result.answersAll;
    const char* verdict =
        result.isViolated ? "counter-example" : result.answersAll ? "ok" : "no reply";
    std::printf("%-56s %9zu states  %s%s\n", chosen.name.c_str(), result.stateCount, verdict,
                isExpected ? "" : "  FAILED");
    if (showsTrace || !isExpected) {
        for (const std::string& line : result.trace) std::printf("    %s\n", line.c_str());
    }
    std::fflush(stdout);
    return isExpected;
}

}  // namespace

int main(int argc, char** argv) {
    const std::vector<model::Case> cases = model::allCases();
    std::vector<std::string> prefixes;
    bool showsTraces = false;
    for (const std::string& argument : std::vector<std::string>(argv + 1, argv + argc)) {
        const auto isChosen = [&](const model::Case& each) { return isChosenBy(each, argument); };
        if (argument == "--trace") {
            showsTraces = true;
        } else if (std::any_of(cases.begin(), cases.end(), isChosen)) {
            prefixes.push_back(argument);
        } else {
            std::fprintf(stderr, "tools/soak: no case of the model starts with '%s'\n",
                         argument.c_str());
            return 2;
        }
    }

    int passed = 0;
    int failed = 0;
    for (const model::Case& each : cases) {
        const auto chooses = [&](const std::string& prefix) { return isChosenBy(each, prefix); };
        if (!prefixes.empty() && std::none_of(prefixes.begin(), prefixes.end(), chooses)) continue;
        (passes(each, showsTraces) ? passed : failed)++;
    }
    std::printf("%d passed, %d failed\n", passed, failed);
    return failed == 0 ? 0 : 1;
}
